"""The faults as data: the action, the target node, and the repair if the cluster cannot do it (power, cables)."""

from dataclasses import dataclass

from tests.faults import scenarios
from tests.faults.fault_actions import Action, boot, boot_all, do_nothing, in_sequence, lab, power_off, run, run_on_two

_BRICK = 'brick=$(gluster --mode=script volume info fs_ha | sed -n "s/^Brick[0-9]*: \\($(hostname)[.:].*\\)/\\1/p")'
_RESET = "gluster --mode=script volume reset-brick fs_ha"
_VIP_AGENT = "/usr/lib/ocf/resource.d/heartbeat/IPaddr2"


@dataclass(frozen=True)
class Fault:
    """A fault. ``strike`` is applied to the active node (``active``) or to a passive one.

    ``mend`` runs after ``lasting`` seconds. It only restores power or cables, unless the cluster cannot recover by
    itself; then it does exactly the manual step that ``hands`` describes. ``bound`` is the target for the longest
    outage with failover = fast. ``says`` is text that the status must show during the fault. ``healing`` is the timeout
    for healing files: an emptied brick of a real Drupal has 24,000, healed at 25 a second. ``prepare`` runs before the
    measurement, and the target node keeps its role. With ``measures_return``, the client keeps running for two minutes
    after the node returns.
    """

    name: str
    strike: Action
    mend: Action = do_nothing
    active: bool = True
    lasting: float = 12
    bound: float | None = None
    hands: str = ""
    says: str = ""
    short: bool = False
    healing: float = 240
    prepare: Action = do_nothing
    measures_return: bool = False


def _kill(program: str, signal: str = "KILL") -> Action:
    return run(f"pkill -{signal} -x {program}")


_cut, _boot = lab("cut"), boot
# This runs first, because it heals all files written so far, including those of other faults.
_HEAL = (
    Fault("brick-emptied-passive",
          run(
"find /gluster -mindepth 1 -delete; python3 -c 'import os; os.removexattr(\"/gluster\", "
          "\"trusted.glusterfs.volume-id\")'"
),
          run(
f"{_BRICK}; systemctl stop webha-docroot.timer; {_RESET} $brick start && find /gluster -mindepth 1 "
          f"-delete && {_RESET} $brick $brick commit force; systemctl start webha-docroot.timer"
),
          active=False, lasting=25, bound=1, says="is not the brick it was", healing=1800,
          hands="run `gluster volume reset-brick` with `start`, then with `commit force`"),
)  # fmt: skip
_POWER = (
    Fault("power-cut-active", _cut, _boot, bound=4.5, lasting=20, short=True, measures_return=True),
    Fault("power-cut-passive", _cut, _boot, active=False, bound=4.5, lasting=20, measures_return=True),
    Fault("power-cut-two", scenarios.power_cut_two, boot_all, lasting=20, says="galera"),
    Fault("power-cut-all", scenarios.power_cut_all, boot_all, lasting=3),
    Fault("power-cut-all-one-stays-away", scenarios.power_cut_all_and_one_stays_away, scenarios.follow_status_advice,
          lasting=60, hands="bootstrap Galera as the status says"),
    Fault("power-cut-twice", scenarios.power_cut_twice, scenarios.boot_others, lasting=10),
    Fault("power-cut-joiner-during-sst", scenarios.power_cut_of_the_joiner, _boot, active=False, lasting=10, bound=4.5),
    Fault("power-cut-donor-during-sst", scenarios.power_cut_of_the_donor, boot_all, active=False, lasting=10),
    Fault("power-cut-passive-during-heal", scenarios.power_cut_during_heal, _boot, active=False, lasting=10, bound=4.5),
    Fault("power-cut-passive-during-deploy", scenarios.power_cut_during_deploy, scenarios.boot_and_deploy_again,
          active=False, lasting=10, bound=4.5),
    Fault("reboot-active", run("systemctl reboot"), bound=1, short=True),
    Fault("reboot-passive", run("systemctl reboot"), active=False, bound=1),
    Fault("shutdown-active", power_off, _boot, bound=1),
    Fault("shutdown-passive", power_off, _boot, active=False, bound=1),
    Fault("shutdown-all", scenarios.shut_down_all, boot_all, lasting=3),
    Fault("standby-active", run("crm_standby -v on"), run("crm_standby -v off"), lasting=10, bound=1),
)  # fmt: skip
_NETWORK = (
    Fault("network-cut-active", lab("isolate"), lab("rejoin"), lasting=60, bound=4.5, short=True,
          measures_return=True),
    Fault("network-cut-passive", lab("isolate"), lab("rejoin"), active=False, lasting=30, bound=4.5,
          measures_return=True),
    Fault("loss-from-active", lab("drop", "node", "all"), lab("undrop"), lasting=30, bound=10),
    Fault("loss-to-active", lab("drop", "all", "node"), lab("undrop"), lasting=30, bound=10),
    Fault("link-between-two-active", in_sequence(lab("drop", "node", "other"), lab("drop", "other", "node")),
          lab("undrop"), lasting=30, bound=10),
    Fault("corosync-partition-active",
          in_sequence(lab("drop", "node", "all", "--port", "5405"), lab("drop", "all", "node", "--port", "5405")),
          lab("undrop"), lasting=30, bound=10),
    Fault("packet-loss-active",
          in_sequence(lab("drop", "node", "all", "--percent", "5"), lab("drop", "all", "node", "--percent", "5")),
          lab("undrop"), lasting=30),
    Fault("vip-removed-active", run("ip address flush to 10.0.0.250/32 dev eth0"), bound=10),
    Fault("vip-claimed-by-stranger", scenarios.claim_the_address, scenarios.disconnect_stranger, lasting=5,
          says="not in the inventory"),
)  # fmt: skip
_DAEMONS = (
    Fault("mariadbd-killed-active", _kill("mariadbd"), bound=10, short=True),
    Fault("mariadbd-stopped-active", run("systemctl stop mariadb"), run("systemctl start mariadb"), bound=10),
    Fault("mariadbd-hung-active", _kill("mariadbd", "STOP"), _kill("mariadbd", "CONT"), lasting=30, bound=20),
    Fault("mariadbd-killed-two", run_on_two("pkill -KILL -x mariadbd")),
    Fault("apache-killed-active", _kill("apache2"), bound=10),
    Fault("apache-parent-killed-active", run("kill -KILL $(cat /run/apache2/apache2.pid)"), lasting=20, bound=10),
    Fault("apache-hung-active", _kill("apache2", "STOP"), _kill("apache2", "CONT"), lasting=45, bound=30),
    Fault("fpm-killed-active", run("pkill -KILL php-fpm"), bound=10),
    Fault("fpm-hung-active", run("pkill -STOP php-fpm"), run("pkill -CONT php-fpm || :"), lasting=45, bound=30),
    Fault("apache-broken-active",
          run("echo Nonsense > /etc/apache2/conf-enabled/zz-broken.conf; pkill -KILL -x apache2"),
          run("rm /etc/apache2/conf-enabled/zz-broken.conf"), lasting=25, bound=10),
    Fault("brick-killed-active", _kill("glusterfsd"), bound=1),
    Fault("glusterd-killed-active", _kill("glusterd"), bound=1),
    Fault("mount-killed-active", run("pkill -KILL -f 'glusterfs.*fs_ha.*drupal'"), bound=15, short=True),
    Fault("memory-exhausted-active", scenarios.exhaust_memory, scenarios.end_hogs, lasting=30, bound=30),
    Fault("slow-passive", scenarios.slow_down, scenarios.speed_up, active=False, lasting=30, bound=30, says="CPU"),
    Fault("slow-active", scenarios.slow_down, scenarios.speed_up, lasting=30, bound=30, says="CPU"),
    *(Fault(f"disk-{kind}-{role}", lab("stall", "node", "--seconds", "900", *options), lab("unstall"),
            active=role == "active", lasting=lasting, bound=bound, says="its disk")
      for kind, options, lasting, bound in (
          ("throttled", (), 15, 15), ("frozen", ("--freeze",), 15, 15), ("slow", ("--iops", "2"), 20, 30))
      for role in ("active", "passive")),
)  # fmt: skip
_CLUSTER = (
    Fault("corosync-killed-active", _kill("corosync"), bound=10, short=True),
    Fault("corosync-hung-active", _kill("corosync", "STOP"), _kill("corosync", "CONT"), lasting=15, bound=10),
    Fault("corosync-key-differs-passive",
          run(
"cp -p /etc/corosync/authkey /root/authkey.kept; head -c 256 /dev/urandom > /etc/corosync/authkey; "
          "systemctl restart corosync pacemaker"
),
          run("mv /root/authkey.kept /etc/corosync/authkey; systemctl restart corosync pacemaker"),
          active=False, lasting=20, bound=1, says="key",
          hands="restore the correct `authkey` file, then restart Corosync"),
    Fault("pacemakerd-killed-active", _kill("pacemakerd"), bound=1),
    Fault("vip-does-not-stop-active",
          run(
f"mv {_VIP_AGENT} {_VIP_AGENT}.kept; printf '#!/bin/sh\\n[ \"$1\" = stop ] && "
          f"exit 1\\nexec {_VIP_AGENT}.kept \"$@\"\\n' > {_VIP_AGENT}; chmod 755 {_VIP_AGENT}; crm_standby -v on"
),
          run(f"mv {_VIP_AGENT}.kept {_VIP_AGENT}; crm_standby -v off; crm_resource --cleanup"),
          lasting=15, says="HA_VIP", hands="fix the cause, then run `crm_resource --cleanup`"),
    Fault("paused-2s-active", lab("pause"), lab("resume"), lasting=2, bound=4.5),
    Fault("paused-10s-active", lab("pause"), lab("resume"), lasting=10, bound=4.5),
    Fault("paused-60s-active", lab("pause"), lab("resume"), lasting=60, bound=4.5),
)  # fmt: skip

# Last: the nodes keep the small disks.
_DISKS = (
    Fault("disk-full-active", scenarios.fill_disk, scenarios.free_disk_space, prepare=scenarios.shrink_disk,
          lasting=40, bound=15, says="% full", hands="free disk space"),
    Fault("disk-read-only-active", scenarios.fail_disk, scenarios.power_cycle, prepare=scenarios.shrink_disk,
          lasting=40, bound=15, says="read-only", hands="power-cycle the node"),
)  # fmt: skip

FAULTS = {fault.name: fault for fault in (*_HEAL, *_POWER, *_NETWORK, *_DAEMONS, *_CLUSTER, *_DISKS)}
SHORT = [fault.name for fault in FAULTS.values() if fault.short]

# Why these cannot be shown here; docs/tested-failures.md carries the list.
NOT_SHOWN = {
    "A separate brick disk failing": "each node has one disk, so the disk faults hit every layer at once",
    "A clock jump on one node": "the nodes share a clock",
    "Loss of a drive's write cache": "a simulated power cut keeps every write that has reached the loop device",
    "Kernel panics and watchdogs": "the nodes share a kernel",
    "A DNS failure": "the lab has no DNS server, so all runs already take place without DNS",
}
