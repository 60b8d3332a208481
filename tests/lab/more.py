"""An inventory of lab machines, which may include spares. ``WEBHA_LAB_NODES`` lists them: "nodoha=10.0.0.133 …"."""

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
    (name, {"ssh_hostname": address, **_login})
    for name, _, address in (entry.partition("=") for entry in environ["WEBHA_LAB_NODES"].split())
]
control = [("@local", {"_sudo": False})]
