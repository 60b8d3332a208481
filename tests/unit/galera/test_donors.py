from webha.galera.decisions import choose_sst_donors

from .test_galera import BARE, of, stopped, synced


def test_state_transfer_donor_is_a_synced_node_without_the_virtual_ip():
    members = of(synced(), synced(), BARE)
    assert choose_sst_donors("c", members, ["a"]) == "b,"
    assert choose_sst_donors("c", members, []) == "", "nobody has it yet"
    assert choose_sst_donors("c", of(synced(), stopped(), BARE), ["a"]) == "", "there is no other one"
