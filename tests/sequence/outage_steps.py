"""The state of a sequence in which a node is off, and the check of everything that it serves when it returns."""

import re
import shlex
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

from tests.lab.nodes import ADDRESSES, lab, on, wait_for_healthy_cluster, wait_until
from tests.sequence import lab_folder
from tests.sequence.lab_steps import LabSequence
from tests.sequence.model import LIVE, STAGING
from webha_node.system.vip import VIP_RESOURCE

_PREFERENCE = "sequence-prefers"  # a constraint that gives a node the address as soon as Pacemaker allows that


class OutageSequence(LabSequence):
    """A sequence with the steps switch-off and switch-on. Between them, commands that need all nodes must refuse."""

    _old_passwords: dict[str, str]

    def switch_off(self, _name: str, number: int) -> None:
        node = sorted(ADDRESSES)[number % len(ADDRESSES)]
        self._old_passwords = _read_database_passwords()
        lab("cut", node)
        self.driver.running.remove(node)
        is_lost = "gluster pool list | grep -c Disconnected || :"
        wait_until(lambda: {on(name, is_lost) for name in self.driver.running} == {"1"}, 90, "the loss is noticed")
        wait_until(lambda: bool(self.driver.read_identity(LIVE)), 90, "the site is served")

    def switch_on(self, _name: str, _number: int) -> None:
        """Boot the node, follow the status's advice, and let the node serve at the first moment at which it may."""
        (node,), witness = set(ADDRESSES) - set(self.driver.running), self.driver.running[0]
        folder, self.driver.folder = self.driver.folder, lab_folder.FOLDER
        constraint = f'<rsc_location id="{_PREFERENCE}" rsc="{VIP_RESOURCE}" node="{node}" score="INFINITY"/>'
        on(witness, f"cibadmin --create --scope constraints --xml-text '{constraint}'")
        try:
            with self._watch_visitors():
                lab("boot", node)
                self._check_old_passwords(node)
                wait_for_healthy_cluster(400)
                self.driver.running = sorted(ADDRESSES)
                advice = self._list_advised_commands(node)
                if not advice:
                    self._wait_until_active(node)
            for arguments in advice:
                self.driver.run_successfully(*arguments)
            self._wait_until_active(node)
        finally:
            on(witness, f"cibadmin --delete --scope constraints --xml-text '<rsc_location id=\"{_PREFERENCE}\"/>'")
        self.driver.folder = folder

    def _wait_until_active(self, node: str) -> None:
        wait_until(lambda: self.driver.read_identity(LIVE)[:1] == [node], 180, f"{node} serves the site")
        time.sleep(3)

    def _list_advised_commands(self, node: str) -> list[list[str]]:
        text = " ".join(self.driver.run("status").output.split())
        pattern = rf"{node}: it serves nothing, because [^:]*: run webha (deploy|clean --site \w+ --confirm \w+)"
        return [shlex.split(command) for command in sorted(set(re.findall(pattern, text)))]

    @contextmanager
    def _watch_visitors(self) -> Iterator[None]:
        """Check that every answer during the block has the code, settings and secrets that the sites had before."""
        expected = {name: self.driver.read_identity(name)[1:] for name in (LIVE, STAGING)}
        assert all(expected.values()), expected
        outdated, stop = [], threading.Event()

        def visit_until_stopped() -> None:
            while not stop.wait(0.2):
                answers = {name: self.driver.read_identity(name) for name in expected}
                outdated.extend(seen for name, seen in answers.items() if seen and seen[1:] != expected[name])

        visitor = threading.Thread(target=visit_until_stopped)
        visitor.start()
        try:
            yield
        finally:
            stop.set()
            visitor.join()
        assert not outdated, f"visitors got {outdated[0]}, not {expected}"

    def _check_old_passwords(self, node: str) -> None:
        """Try each replaced password from the node's boot until its database is synced."""
        logins = [
            f"MYSQL_PWD={shlex.quote(password)} mariadb -NB -u {user} -e 'SELECT \"accepted\"'"
            for user, password in self._old_passwords.items()
            if password != _read_database_passwords()[user]
        ]
        is_synced = "mariadb -e \"SHOW STATUS LIKE 'wsrep_local_state_comment'\" | grep -q Synced"
        script = f"try() {{ {'; '.join([*logins, ':'])}; }}; until {is_synced}; do try; sleep 0.2; done; try"
        assert "accepted" not in on(node, f"exec 2>/dev/null; {script}", timeout=600)

    def rotate(self, name: str, number: int) -> None:
        if self.driver.lacks_node:
            self._check_refusal(name, "rotate", "--part", "database")
        else:
            super().rotate(name, number)

    def maintenance(self, name: str, number: int) -> None:
        if self.driver.lacks_node:
            self._check_refusal(name, "maintenance", self.driver.running[0])
        else:
            super().maintenance(name, number)

    def _check_refusal(self, name: str, *arguments: str) -> None:
        result = self.run(name, *arguments, codes=(1,))
        assert "needs all nodes" in result.output, result.output


def _read_database_passwords() -> dict[str, str]:
    return {
        "drupal": lab_folder.read_secret("drupal_db_password"),
        f"site_{STAGING}": lab_folder.read_secret(f"drupal_db_password_{STAGING}"),
    }
