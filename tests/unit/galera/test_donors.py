from webha.galera.decisions import choose_sst_donors

from .test_galera import BARE, by_node, stopped, synced


def test_state_transfer_donor_is_a_synced_node_without_the_virtual_ip():
    members = by_node(synced(), synced(), BARE)
    assert choose_sst_donors("c", members, ["a"]) == "b,"
    assert choose_sst_donors("c", members, []) == "", "no node has the virtual IP yet"
    assert choose_sst_donors("c", by_node(synced(), stopped(), BARE), ["a"]) == "", "there is no other donor"
