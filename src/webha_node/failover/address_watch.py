"""The guard's watch for a virtual IP that was removed behind Pacemaker's back.

Pacemaker's own monitor is too expensive to run every second. The kernel announces each removal (rtnetlink(7)), so the
guard reports the failure at once, and Pacemaker recovers as it would after a failed monitor.
"""

import socket
import time
from collections.abc import Mapping
from contextlib import suppress
from ipaddress import ip_address
from xml.etree import ElementTree

from webha_node.system import crm_mon, vip
from webha_node.system.commands import capture_stdout, run

_ADDRESS_GROUPS = 0x10 | 0x100  # RTMGRP_IPV4_IFADDR, RTMGRP_IPV6_IFADDR
_RTM_DELADDR = 21
SETTLE_SECONDS = 0.5  # for Pacemaker to record a stop of its own


def report_if_missing(address: str, resource_id: str, node: str) -> None:
    """Tell Pacemaker that the resource has failed if it believes that this node has the missing address."""
    if vip.is_handover_requested():
        return
    status_xml = capture_stdout("crm_mon", "--one-shot", "--output-as=xml")
    is_missing = capture_stdout("ip", "-o", "address", "show", "to", address) == ""
    if is_missing and status_xml and crm_mon.parse_output(status_xml).settled.get(resource_id) == (node,):
        print(f"{address} was removed, but not by Pacemaker: {resource_id} is restarted", flush=True)
        run("crm_resource", "--fail", "--resource", resource_id, "--node", node, seconds=10)


def watch_forever(resources: Mapping[str, str], node: str) -> None:
    """Watch the addresses in ``resources``, which maps each to its resource's ID."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as events:
        events.bind((0, _ADDRESS_GROUPS))
        while True:
            with suppress(OSError, ElementTree.ParseError):  # after an overflow, Pacemaker's monitor still notices
                message = events.recv(65536)
                if memoryview(message)[4:6].cast("H")[0] == _RTM_DELADDR:  # nlmsg_type
                    for address in (address for address in resources if ip_address(address).packed in message):
                        time.sleep(SETTLE_SECONDS)
                        report_if_missing(address, resources[address], node)
