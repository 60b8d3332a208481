"""An inventory of three machines whose names and addresses differ from the how-to's.

They are the lab's nodes after :func:`tests.lab.test_disaster_recovery_new_addresses.readdress_nodes`.
"""

from os import environ

_login = {
    "ssh_user": environ.get("WEBHA_SSH_USER", "root"),
    "_sudo": environ.get("WEBHA_SSH_USER", "root") != "root",
    "ssh_key": environ["WEBHA_SSH_KEY"],
    "ssh_known_hosts_file": environ["WEBHA_SSH_KNOWN_HOSTS"],
    "ssh_strict_host_key_checking": "accept-new",
    "ssh_allow_agent": False,
    "ssh_look_for_keys": False,
}

nodes = [
    ("web-a", {"ssh_hostname": "10.0.0.143", **_login}),
    ("web-b", {"ssh_hostname": "10.0.0.144", **_login}),
    ("web-c", {"ssh_hostname": "10.0.0.145", **_login}),
]
control = [("@local", {"_sudo": False})]
