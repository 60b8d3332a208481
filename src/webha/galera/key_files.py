"""The files with a node's TLS key and trusted CAs for MariaDB."""

from webha.galera.facts import TLS_CA_PATH, TLS_KEY_PAIR_PATH
from webha.ground.manifest import MANAGED_HEADER
from webha.machine.operations import File
from webha.secrets.keys import NodeCertificate


def build_galera_key_files(keys: NodeCertificate) -> list[File]:
    header = f"# {MANAGED_HEADER} (tasks/galera.py)\n"
    return [
        File(TLS_KEY_PAIR_PATH, header + keys.pair, mode="640", owner="root:mysql"),
        File(TLS_CA_PATH, header + keys.trusted),
    ]
