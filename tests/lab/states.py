"""The states that tests need, and how the nodes reach them: by reuse, from a saved cluster, or by a deploy."""

import os
import shutil
from dataclasses import dataclass, field
from pathlib import Path

from lab import lifecycle, saves
from lab.layout import NODES, RUN_DIR
from lab.node import is_on
from tests.lab import nodes

BARE, DEPLOYED = "bare", "deployed"
CLUSTER = "cluster"  # any healthy deployed cluster, whatever its site and settings
_ORIGINAL_SECRETS_DIR = saves.SECRETS_DIR.with_name("secrets.before-tests")
_LAST_STATE_FILE = RUN_DIR / "tests.state"  # names the save whose cluster the last test run left unchanged


@dataclass
class Machines:
    """The nodes of one suite and variant. ``state`` is their current state, or None if it is unknown."""

    suite: str
    variant: str
    archive: Path
    state: str | None = None
    listing: dict[str, set[str]] = field(default_factory=dict)

    @property
    def save(self) -> str:
        return saves.compute_save_name(self.suite, self.variant)

    def begin(self) -> None:
        """Move existing secrets aside, and reuse the cluster that the previous test run left."""
        os.environ["WEBHA_DRUPAL_ARCHIVE"] = str(self.archive)
        if _ORIGINAL_SECRETS_DIR.exists():  # the previous test run was interrupted
            shutil.rmtree(saves.SECRETS_DIR, ignore_errors=True)
        elif saves.SECRETS_DIR.exists():
            saves.SECRETS_DIR.rename(_ORIGINAL_SECRETS_DIR)
        is_running = lifecycle.get_running_suite() and all(map(is_on, NODES))
        if is_running and _LAST_STATE_FILE.exists() and _LAST_STATE_FILE.read_text() == self.save:
            saves.restore_secrets(self.save)
            self.state = DEPLOYED
        _LAST_STATE_FILE.unlink(missing_ok=True)

    def end(self) -> None:
        """Put the original secrets back, and record whether the next test run can reuse the cluster."""
        is_saved = self.save in saves.list_saves() and saves.has_saved_secrets(self.save)  # a test may renew a key
        if self.state == DEPLOYED and RUN_DIR.exists() and is_saved:
            _LAST_STATE_FILE.write_text(self.save)
        shutil.rmtree(saves.SECRETS_DIR, ignore_errors=True)
        if _ORIGINAL_SECRETS_DIR.exists():
            _ORIGINAL_SECRETS_DIR.rename(saves.SECRETS_DIR)

    def ensure_state(self, desired: str) -> None:
        """Put the nodes into the given state."""
        if self.state == desired or (self.state, desired) == (DEPLOYED, CLUSTER):
            return
        self.state = None
        if desired == BARE:
            was_running = lifecycle.get_running_suite() == self.suite
            nodes.lab("up", "--suite", self.suite, "--variant", self.variant, timeout=900)
            if was_running:
                nodes.lab("reset")
            self.listing = nodes.list_node_files()
        elif self.save in saves.list_saves():
            shutil.rmtree(saves.SECRETS_DIR, ignore_errors=True)  # earlier tests may have changed them
            nodes.lab("load", self.save)
            nodes.wait_after_boot()
        else:
            self.ensure_state(BARE)
            self.install_pacemaker_on_one_node()
            nodes.converge("deploy.py")
            nodes.wait_for_healthy_cluster()
            self.save_cluster()
        self.state = BARE if desired == BARE else DEPLOYED

    def spoil(self, *, failed: bool) -> None:
        """Invalidate the state. A cluster whose tests passed still counts as ``CLUSTER``."""
        self.state = CLUSTER if self.state in (DEPLOYED, CLUSTER) and not failed else None

    def install_pacemaker_on_one_node(self) -> None:
        """Install Pacemaker on one node, which starts Debian's default one-node cluster called "debian"."""
        shutil.rmtree(saves.SECRETS_DIR, ignore_errors=True)  # they belong to the previous nodes
        install = "apt-get -q update && apt-get -q -y install --no-install-recommends pacemaker"
        nodes.on("nodoha2", install, check=True)
        assert "debian" in nodes.on("nodoha2", "corosync-cmapctl -g totem.cluster_name")

    def list_bare_files(self) -> dict[str, set[str]]:
        """Return the paths on each bare node. The nodes are deployed before and after the call."""
        if not self.listing:
            self.ensure_state(BARE)
            self.ensure_state(DEPLOYED)
        return self.listing

    def save_cluster(self) -> None:
        """Save the cluster for the following tests.

        After a loss of all nodes, Pacemaker waits 20 s for other nodes before it elects a coordinator
        (pacemaker-controld(7)). In the lab, 5 s are enough.
        """
        nodes.on("nodoha", "crm_attribute --type crm_config --name dc-deadtime --update 5s")
        nodes.lab("save", self.save)
        nodes.wait_after_boot()
        self.state = DEPLOYED
