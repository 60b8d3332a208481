"""A cluster whose first node is a VM, deployed from a ``webha init`` folder. These tests own the machine's lab.

The lab and the folder stay afterwards, and a later run for the same kind of VM goes on with them.
"""

import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

from lab import access, lifecycle, network
from lab.layout import NODES, RUN_DIR, has_kvm
from lab.variant import PACKAGED, PLAIN
from tests.lab import patching, standin
from tests.lab.nodes import ROOT, disable_update_checks, lab, on

patching.prevent()

HOME = Path("/var/cache/webha-lab/vm")
VENV, FOLDER, LOG = HOME / ".venv", HOME / "mycluster", HOME / "pyinfra.log"
VM = NODES[0].name
_OWNS_LAB = RUN_DIR / "vm-tests"  # exists while the folder's secrets are those of the running lab
_RUN_TIMEOUT = 3 * 3600


@dataclass(frozen=True)
class Cluster:
    """Runs pyinfra in the folder, as its owner would. The output can be followed in ``LOG``."""

    archive: Path

    def start(self, *arguments: str) -> subprocess.Popen[bytes]:
        command = network.build_hub_command(str(VENV / "bin/pyinfra"), "inventory.py", *arguments)
        environment = {**access.build_environment(), "WEBHA_DRUPAL_ARCHIVE": str(self.archive)}
        with LOG.open("w") as log:
            return subprocess.Popen(
                command, cwd=FOLDER, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def run(self, *arguments: str) -> str:
        """Run pyinfra, which must succeed, and return its output."""
        code = self.start(*arguments).wait(_RUN_TIMEOUT)
        output = LOG.read_text()
        assert code == 0, output[-6000:]
        return output


@pytest.fixture(scope="session")
def _package() -> None:
    """Install this checkout as the README says."""
    if not (VENV / "bin/pip").exists():
        subprocess.run([sys.executable, "-m", "venv", VENV], check=True)
    subprocess.run([VENV / "bin/pip", "install", "--quiet", ROOT], check=True, capture_output=True)


@pytest.fixture(scope="session")
def cluster(request: pytest.FixtureRequest, _package: None) -> Cluster:
    """The parameter is SUITE-KIND. Only trixie-cloud is bare and gets WEBHA_DRUPAL_ARCHIVE; the others have their
    packages.
    """
    suite, kind = request.param.split("-")
    is_bare = request.param == "trixie-cloud"
    variant = PLAIN if is_bare else PACKAGED
    if (lifecycle.get_running_suite(), NODES[0].vm_kind) != (suite, kind) or not _OWNS_LAB.exists():
        lab("down")
        lab("up", "--suite", suite, "--variant", variant, "--vm", f"{VM}={kind}", timeout=3600)
        if variant == PACKAGED:
            for container in NODES[1:]:
                on(container.name, "systemctl stop mariadb")  # Debian starts it at boot, and the deploy refuses that
        shutil.rmtree(FOLDER, ignore_errors=True)
        subprocess.run([VENV / "bin/webha", "init", FOLDER], check=True, capture_output=True)
        disable_update_checks(FOLDER)
        if not has_kvm():  # an emulated VM stalls for longer than the timers of a new folder allow
            with (FOLDER / "group_data/all.py").open("a") as settings:
                settings.write('failover = "document"\n')
        _OWNS_LAB.touch()
    real = os.environ.get("WEBHA_DRUPAL_ARCHIVE") if is_bare else None
    result = Cluster(Path(real) if real else standin.write(HOME / "drupal-stand-in.tar"))
    if not (FOLDER / "deployed").exists():
        result.run("deploy.py", "-y")
        (FOLDER / "deployed").touch()
    return result
