"""Folders and records for the tests."""

from webha.deployment.record import Author, Record
from webha.deployment.values import collect_values
from webha.settings.schema import Settings

from ..converged import ADDRESSES

LAPTOP, CI = Author("admin@laptop", "/cluster", 100), Author("job@runner", "/build", 200)
SHOP = {"shop": {"server_name": "shop.example.org", "site_source": "shop.tar"}}


def build_values(**settings):
    inventory = {name: {"ssh_hostname": address} for name, address in ADDRESSES.items()}
    return collect_values(dict.fromkeys(ADDRESSES, Settings(settings)), inventory)


def build_record(*deploys):
    """Return the record after these deploys, each of which is an author and settings."""
    record = Record()
    for author, settings in deploys:
        record = record.change_values(build_values(**settings), author)
    return record
