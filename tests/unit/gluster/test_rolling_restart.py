"""A volume's switch to or from TLS, interrupted at every command: clients keep two bricks, and the next run resumes."""

from dataclasses import dataclass, field
from types import SimpleNamespace
from unittest.mock import patch

import pytest
from pyinfra.api.exceptions import PyinfraError

from webha.gluster import rolling_restart
from webha.gluster.encryption import build_tls_options
from webha.gluster.rolling_restart import RollingRestart
from webha.ground import shell
from webha.run import remote

NODES = ("a", "b", "c")
TLS_OPTIONS = build_tls_options(NODES, tls=True)


@dataclass
class FakeCluster:
    """A model of three nodes' reactions to the commands. Every command after number ``last_command`` fails."""

    initial_mode: str
    last_command: int = 10**6
    calls: int = 0
    ssl: str = ""
    quorum: str = "server"
    management: dict[str, str] = field(default_factory=dict)
    bricks: dict[str, str | None] = field(default_factory=dict)
    plaintext_nodes: dict[str, list[str] | None] = field(default_factory=dict)
    volfile: dict[str, dict[str, str]] = field(default_factory=dict)
    client: dict[str, dict[str, str]] = field(default_factory=dict)
    saved_quorum: dict[str, str] = field(default_factory=dict)
    stopped: set[str] = field(default_factory=set)
    forgot_volume: set[str] = field(default_factory=set)
    fewest_reachable_bricks: int = 3
    had_tls_brick_without_tls_management: bool = False

    def __post_init__(self):
        self.ssl = self.initial_mode
        for name in NODES:
            self.management[name] = self.bricks[name] = self.initial_mode
            self.plaintext_nodes[name] = None
            self.volfile[name] = dict.fromkeys(NODES, self.initial_mode)
            self.client[name] = dict.fromkeys(NODES, self.initial_mode)

    def list_reachable_bricks(self, name):
        return [
            node for node in NODES if self.bricks[node] is not None and self.client[name][node] == self.bricks[node]
        ]

    def filter_volfile(self, name):
        plaintext = self.plaintext_nodes[name]
        if plaintext is not None:
            self.volfile[name] = {node: "off" if node in plaintext else "on" for node in NODES}

    def regenerate_volfiles(self):
        for name in NODES:
            self.volfile[name] = dict.fromkeys(NODES, self.ssl)
            self.filter_volfile(name)

    def run_on_node(self, name, text, *arguments, stdin=None, **_):
        self.calls += 1
        if self.calls > self.last_command:
            raise PyinfraError("cut off")
        output = self.apply_command(name, text, *arguments, stdin=stdin)
        self.fewest_reachable_bricks = min(
            self.fewest_reachable_bricks, *(len(self.list_reachable_bricks(node)) for node in NODES)
        )
        self.had_tls_brick_without_tls_management |= any(
            (self.bricks[node], self.management[node]) == ("on", "off") for node in NODES
        )
        return output

    def apply_command(self, name, text, *arguments, stdin=None):  # noqa: C901, PLR0912 (one command each)
        if text == rolling_restart._SET_MANAGEMENT_TLS_SCRIPT:
            self.management[name] = arguments[0]
            if self.quorum == "server":
                self.bricks[name] = None
        elif text == rolling_restart._STOP_BRICK_SCRIPT:
            self.bricks[name] = None
        elif text == rolling_restart._QUERY_VOLUME_SCRIPT and name in self.forgot_volume:
            return "Volume fs_ha does not exist"
        elif "restart glusterd" in text:
            self.forgot_volume.discard(name)
        elif "volume start" in text:
            if self.forgot_volume:
                raise PyinfraError("Volume fs_ha does not exist")
            self.bricks[name] = self.bricks[name] or self.ssl
        elif text == rolling_restart._PROBE_BRICK_TLS_SCRIPT:
            return self.bricks[name] or "down"
        elif text == rolling_restart._INSTALL_FILTER_SCRIPT:
            assert "@VOLUME@" not in stdin
            self.plaintext_nodes[name], self.saved_quorum[name] = arguments[1].split(), arguments[2]
        elif text == rolling_restart._FILTER_CLIENT_VOLFILES_SCRIPT:
            self.filter_volfile(name)
        elif text == rolling_restart._REMOUNT_SCRIPT:
            self.client[name] = dict(self.volfile[name])
        elif "volume set" in text:
            options = dict(zip(arguments[1::2], arguments[2::2], strict=True))
            self.quorum = options.get("cluster.server-quorum-type", self.quorum)
            self.ssl = options.get("client.ssl", self.ssl)
            self.regenerate_volfiles()
        elif text == rolling_restart.REMOVE_FILTER_SCRIPT:
            pass
        elif text.startswith(f"rm -f {rolling_restart.PLAINTEXT_BRICKS_PATH}"):
            self.plaintext_nodes[name] = None
        elif text.startswith("sed -n 2p"):
            return self.saved_quorum.get(name, "")
        elif "systemctl stop webha" in text:
            self.stopped.add(name)
        elif "systemctl start webha" in text:
            self.stopped.discard(name)
        elif "its mount to connect" in text and len(self.list_reachable_bricks(name)) < len(NODES):
            raise PyinfraError(f"{name}: its mount is connected to {self.list_reachable_bricks(name)}")
        return ""


def switch_tls(cluster, options, *, tls, resumed=False):
    def run(name, command, _seconds):
        return cluster.run_on_node(name, *command.words, stdin=command.stdin)

    rolling = RollingRestart(NODES, "fs_ha", "/gluster", "/srv", "srv.mount", "10.0.0.250", SimpleNamespace(run=run))
    with (
        patch.object(shell, "build_script", lambda *words, stdin=None: SimpleNamespace(words=words, stdin=stdin)),
        patch.object(remote, "run_in_parallel", lambda calls: {name: call() for name, call in calls.items()}),
    ):
        rolling.switch_tls(options, "server", tls=tls, resumed=resumed)


def is_fully_switched(cluster, mode):
    return (
        set(cluster.management.values()) == set(cluster.bricks.values()) == {mode}
        and all(set(cluster.client[name].values()) == {mode} for name in NODES)
        and (cluster.quorum, cluster.stopped, set(cluster.plaintext_nodes.values())) == ("server", set(), {None})
    )


@pytest.mark.parametrize("tls", [True, False])
def test_gluster_clients_reach_at_least_two_bricks_throughout_a_tls_switch(tls):
    cluster = FakeCluster("off" if tls else "on")
    switch_tls(cluster, TLS_OPTIONS, tls=tls) if tls else switch_tls(cluster, {}, tls=tls)
    assert is_fully_switched(cluster, "on" if tls else "off")
    assert cluster.fewest_reachable_bricks == 2


@pytest.mark.parametrize("tls", [True, False])
def test_gluster_tls_switch_interrupted_at_any_command_is_finished_by_the_next_run(tls):
    before, after = ("off", "on") if tls else ("on", "off")
    uninterrupted = FakeCluster(before)
    switch_tls(uninterrupted, TLS_OPTIONS if tls else {}, tls=tls)
    for last_command in range(1, uninterrupted.calls):
        cluster = FakeCluster(before, last_command=last_command)
        with pytest.raises(PyinfraError):
            switch_tls(cluster, TLS_OPTIONS if tls else {}, tls=tls)
        assert cluster.fewest_reachable_bricks >= 2, last_command
        cluster.last_command = 10**6
        is_switching = any(names is not None for names in cluster.plaintext_nodes.values())
        if is_switching or set(cluster.management.values()) != {after} or cluster.ssl != after:
            switch_tls(cluster, TLS_OPTIONS if tls else {}, tls=tls, resumed=is_switching)
        else:
            cluster.stopped.clear()  # the task starts the mount recovery service itself
        assert is_fully_switched(cluster, after), last_command
        assert cluster.fewest_reachable_bricks >= 2, last_command


@pytest.mark.parametrize("rebooted", [NODES[:1], NODES[:2], NODES])
def test_gluster_tls_switch_resumes_after_nodes_reboot_in_the_middle(rebooted):
    """After a reboot, a brick follows the volume's current options, and a client follows its volfile."""
    uninterrupted = FakeCluster("off")
    switch_tls(uninterrupted, TLS_OPTIONS, tls=True)
    for last_command in range(10, uninterrupted.calls - 5):
        cluster = FakeCluster("off", last_command=last_command)
        with pytest.raises(PyinfraError):
            switch_tls(cluster, TLS_OPTIONS, tls=True)
        for name in rebooted:
            cluster.bricks[name], cluster.client[name] = cluster.ssl, dict(cluster.volfile[name])
        cluster.last_command = 10**6
        if any(names is not None for names in cluster.plaintext_nodes.values()):
            switch_tls(cluster, TLS_OPTIONS, tls=True, resumed=True)
            assert is_fully_switched(cluster, "on"), last_command


def test_gluster_tls_switch_stops_before_any_change_if_a_brick_is_down():
    cluster = FakeCluster("off")
    cluster.bricks["b"] = None
    with pytest.raises(PyinfraError, match="the brick on b is not running, or cannot tell"):
        switch_tls(cluster, TLS_OPTIONS, tls=True)
    assert (cluster.quorum, set(cluster.management.values())) == ("server", {"off"})


def test_glusterd_keeps_tls_until_no_brick_uses_it():
    """A TLS brick whose handshakes with glusterd fail drops the connections of its clients."""
    cluster = FakeCluster("on")
    switch_tls(cluster, build_tls_options(NODES, tls=False), tls=False)
    assert is_fully_switched(cluster, "off")
    assert not cluster.had_tls_brick_without_tls_management


@pytest.mark.parametrize("name", NODES)
def test_glusterd_that_forgets_the_volume_during_a_switch_is_restarted(name):
    cluster = FakeCluster("off", forgot_volume={name})
    switch_tls(cluster, TLS_OPTIONS, tls=True)
    assert is_fully_switched(cluster, "on")
    assert not cluster.forgot_volume
