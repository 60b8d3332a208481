"""What the lab's nodes are when a test begins, and how they become it: by what is there, by a saved cluster, or by a
deploy.
"""

import os
import shutil
from dataclasses import dataclass, field
from pathlib import Path

from lab import lifecycle, saves
from lab.layout import RUN_DIR
from tests.lab import nodes

BARE, DEPLOYED = "bare", "deployed"
CLUSTER = "cluster"  # a whole one of ours, whatever became of its site or settings
_KEPT = saves.SECRETS_DIR.with_name("secrets.before-tests")
_LAST = RUN_DIR / "tests.state"  # the save whose cluster a session of tests has left as it was


@dataclass
class Machines:
    """The nodes of one suite and variant. ``now``: the state that they are in; None where nobody knows."""

    suite: str
    variant: str
    archive: Path
    now: str | None = None
    listing: dict[str, set[str]] = field(default_factory=dict)

    @property
    def save(self) -> str:
        return saves.compute_save_name(self.suite, self.variant)

    def begin(self) -> None:
        """Put the secrets of a cluster of somebody's aside, and take up what the session before has left."""
        os.environ["WEBHA_DRUPAL_ARCHIVE"] = str(self.archive)
        if _KEPT.exists():  # those before did not come to their end
            shutil.rmtree(saves.SECRETS_DIR, ignore_errors=True)
        elif saves.SECRETS_DIR.exists():
            saves.SECRETS_DIR.rename(_KEPT)
        if _LAST.exists() and lifecycle.get_running_suite() and _LAST.read_text() == self.save:
            saves.restore_secrets(self.save)
            self.now = DEPLOYED
        _LAST.unlink(missing_ok=True)

    def end(self) -> None:
        """Give the secrets back; remember what a next session can begin with."""
        is_saved = self.save in saves.list_saves() and saves.has_saved_secrets(self.save)  # a test may renew a key
        if self.now == DEPLOYED and RUN_DIR.exists() and is_saved:
            _LAST.write_text(self.save)
        shutil.rmtree(saves.SECRETS_DIR, ignore_errors=True)
        if _KEPT.exists():
            _KEPT.rename(saves.SECRETS_DIR)

    def be(self, wanted: str) -> None:
        """Have the nodes in that state."""
        if self.now == wanted or (self.now, wanted) == (DEPLOYED, CLUSTER):
            return
        self.now = None
        if wanted == BARE:
            used = lifecycle.get_running_suite() == self.suite
            nodes.lab("up", "--suite", self.suite, "--variant", self.variant, timeout=900)
            if used:
                nodes.lab("reset")
            self.listing = nodes.listing()
        elif self.save in saves.list_saves():
            shutil.rmtree(saves.SECRETS_DIR, ignore_errors=True)  # of tests that have changed them
            nodes.lab("load", self.save)
            nodes.whole()
        else:
            self.be(BARE)
            self.install_pacemaker_on_one()
            nodes.converge("deploy.py")
            nodes.whole()
            self.keep()
        self.now = BARE if wanted == BARE else DEPLOYED

    def spoil(self, *, failed: bool) -> None:
        """Forget what the nodes are; a cluster whose tests have passed is one all the same."""
        self.now = CLUSTER if self.now in (DEPLOYED, CLUSTER) and not failed else None

    def install_pacemaker_on_one(self) -> None:
        """Have one node begin with what Debian's packages bring: a running cluster of one node, called "debian"."""
        shutil.rmtree(saves.SECRETS_DIR, ignore_errors=True)  # of the nodes that are gone
        install = "apt-get -q update && apt-get -q -y install --no-install-recommends pacemaker"
        nodes.on("nodoha2", install, check=True)
        assert "debian" in nodes.on("nodoha2", "corosync-cmapctl -g totem.cluster_name")

    def bare_files(self) -> dict[str, set[str]]:
        """Return what is on each node while it is bare. The nodes are deployed, before and after."""
        if not self.listing:
            self.be(BARE)
            self.be(DEPLOYED)
        return self.listing

    def keep(self) -> None:
        """Keep the cluster for all tests that follow.

        After a loss of all nodes Pacemaker waits 20 s for others before it elects a coordinator
        (pacemaker-controld(7)); here 5 s do.
        """
        nodes.on("nodoha", "crm_attribute --type crm_config --name dc-deadtime --update 5s")
        nodes.lab("save", self.save)
        nodes.whole()
        self.now = DEPLOYED
