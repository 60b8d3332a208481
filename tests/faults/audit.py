"""Check the cluster after a fault. Each finding is a sentence, and a healthy cluster has none."""

import re
import time
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from tests.faults import node_commands
from tests.lab.nodes import ADDRESSES, DOCROOT, VIP, find_resource_problem, get_active_address
from webha_node.web.apache import CACHE_BYPASS_COOKIE

FOLDER = f"{DOCROOT}/.webha-faults"  # whatever application the site is
NUMBERS_PER_FOLDER = 1000
FULL_DISK_PERCENT = 90
OVERLOAD_REPORT_SECONDS = 65  # the status reports an overload for one minute

_NODE_QUERIES = {
    "cib": "timeout 15 cibadmin --query --local --scope configuration | md5sum",
    "membership": "corosync-quorumtool -s | grep -E '^(Total votes|Quorate):'",
    "wsrep": (
        'mariadb -NBe "SHOW STATUS WHERE Variable_name IN '
        "('wsrep_cluster_size','wsrep_local_state_comment','wsrep_cluster_status','wsrep_cluster_state_uuid')\""
    ),
    "checksum": "mariadb -NBe 'SET SESSION wsrep_sync_wait=1; CHECKSUM TABLE webha_faults.writes' | cut -f2",
    "rows": "mariadb -NBe 'SET SESSION wsrep_sync_wait=1; SELECT number FROM webha_faults.writes'",
    "disk": "df --output=pcent /var/lib/mysql /gluster | tail -n +2",
    "page": (
        f"curl -s -b {CACHE_BYPASS_COOKIE} -o /dev/null -m 20 -w '%{{http_code}} %header{{x-webha-state}}' http://{VIP}/"
    ),
}
_CLUSTER_QUERIES = {
    "crm": "timeout 15 crm_mon -1 --output-as=xml",
    "heal": "timeout 30 gluster --mode=script volume heal fs_ha statistics heal-count | grep '^Number of entries:'",
    "split": "timeout 60 gluster --mode=script volume heal fs_ha info split-brain | grep 'in split-brain:'",
}


@dataclass(frozen=True)
class Findings:
    """The findings, the number of acknowledged writes that each node lacks, and the number of duplicate writes."""

    sentences: list[str]
    missing: dict[str, int]
    duplicates: int


def query_nodes(numbers: Iterable[int]) -> tuple[dict[str, dict[str, str]], dict[str, str]]:
    """Query each node, including the files of these write numbers, and query one node for the cluster-wide state."""
    folders = " ".join(f"{FOLDER}/{part}" for part in sorted({number // NUMBERS_PER_FOLDER for number in numbers}))
    files = {"files": f"for d in {folders}; do ls -f $d; done" if folders else "true"}
    vip_query = {"vip": f"ip -4 -o address show | grep -c ' {get_active_address()}/'"}
    outputs = node_commands.map_nodes(
        ADDRESSES, lambda name: _query_node(name, {**vip_query, **_NODE_QUERIES, **files})
    )
    return outputs, _query_node("nodoha", _CLUSTER_QUERIES)


def _query_node(name: str, commands: Mapping[str, str]) -> dict[str, str]:
    script = "; ".join(f"printf '\\n@@ {key}\\n'; {{ {command}; }} 2>&1" for key, command in commands.items())
    return split_sections(node_commands.query_node(name, script, 180))


def split_sections(text: str) -> dict[str, str]:
    """Split the output into the sections that start with ``@@ name``."""
    parts = re.split(r"^@@ (\w+)\n?", text, flags=re.MULTILINE)[1:]
    return {name: output.strip() for name, output in zip(parts[::2], parts[1::2], strict=True)}


def evaluate_outputs(
    outputs: Mapping[str, Mapping[str, str]], cluster_output: Mapping[str, str], acknowledged: Iterable[int]
) -> Findings:
    """Return the problems in the nodes' output."""
    problems: list[str] = []
    active_nodes = [name for name, output in outputs.items() if output.get("vip") == "1"]
    if len(active_nodes) != 1:
        problems.append(f"{' and '.join(active_nodes) or 'nobody'} holds {VIP}")
    for name, output in outputs.items():
        problems += [f"{name}: {problem}" for problem in _find_node_problems(output, len(outputs))]
    for key, subject in (("cib", "cluster configurations"), ("checksum", "checksums of the rows")):
        if len({output.get(key) for output in outputs.values()}) != 1:
            problems.append(f"{subject} differ: { ({name: output.get(key) for name, output in outputs.items()}) }")
    if len({_parse_wsrep(output).get("wsrep_cluster_state_uuid") for output in outputs.values()}) != 1:
        problems.append("the databases are not of one cluster")
    problems += _find_cluster_problems(cluster_output)
    expected = set(acknowledged)
    rows, files = (
        {name: expected - _parse_numbers(output, key) for name, output in outputs.items()} for key in ("rows", "files")
    )
    missing = {name: len(rows[name] | files[name]) for name in outputs}
    problems += [
        f"{name} lacks {count} acknowledged writes, {len(rows[name])} of them as rows and {len(files[name])} as files"
        for name, count in missing.items()
        if count
    ]
    written = Counter(next(iter(outputs.values()), {}).get("rows", "").split())
    duplicates = sum(count > 1 for count in written.values())
    if duplicates:
        problems.append(f"{duplicates} numbers were written more than once")
    return Findings(problems, missing, duplicates)


def _find_node_problems(output: Mapping[str, str], nodes: int) -> list[str]:
    if not output:
        return ["does not answer"]
    problems = []
    membership = " ".join(output.get("membership", "").split())
    if not (f"Total votes: {nodes}" in membership and "Quorate: Yes" in membership):
        problems.append(f"corosync's membership is {membership!r}")
    wsrep = _parse_wsrep(output)
    state = [wsrep.get(f"wsrep_{key}") for key in ("cluster_status", "local_state_comment", "cluster_size")]
    if state != ["Primary", "Synced", str(nodes)]:
        problems.append(f"the database is {state}")
    if output.get("page") != "200":
        problems.append(f"the page answers {output.get('page') or 'nothing'}")
    shares = [int(share) for share in re.findall(r"(\d+)%", output.get("disk", ""))]
    if not shares or max(shares) > FULL_DISK_PERCENT:
        problems.append(f"disks are {shares} % full")
    return problems


def _find_cluster_problems(output: Mapping[str, str]) -> list[str]:
    problem = find_resource_problem(output.get("crm", ""))
    problems = [f"Pacemaker: {problem}"] if problem else []
    for key, subject in (("heal", "files wait for healing"), ("split", "files are in split-brain")):
        counts = [line.rsplit(":", 1)[-1].strip() for line in output.get(key, "").splitlines()]
        if not counts:
            problems.append(f"whether {subject} was not told")
        elif "-" in counts:  # Gluster prints this for a brick that it is not connected to
            problems.append(f"a brick did not tell whether {subject}: {', '.join(counts)}")
        elif set(counts) != {"0"}:
            problems.append(f"{subject}: {', '.join(counts)}")
    return problems


def _parse_wsrep(output: Mapping[str, str]) -> dict[str, str]:
    pairs = (line.split("\t", 1) for line in output.get("wsrep", "").splitlines() if "\t" in line)
    return {key: value.strip() for key, value in pairs}


def _parse_numbers(output: Mapping[str, str], key: str) -> set[int]:
    return {int(word) for word in output.get(key, "").split() if word.isdigit()}


def read_settled_status() -> tuple[int, str]:
    """Return the status once it no longer reports requests that were rejected during the fault."""
    deadline = time.monotonic() + OVERLOAD_REPORT_SECONDS
    while True:
        code, text = node_commands.status()
        if "within the last minute" not in text or time.monotonic() > deadline:
            return code, text
        time.sleep(5)


def audit(acknowledged: Iterable[int], tries: int = 2) -> Findings:
    """Check the nodes and the status task. Retry if there are findings, because they may be transient."""
    expected = set(acknowledged)
    for _ in range(tries):
        findings = evaluate_outputs(*query_nodes(expected), expected)
        code, text = read_settled_status()
        if code != 0:
            status_lines = [line.strip() for line in text.splitlines() if line.strip()]
            findings.sentences.append(f"tasks/status.py ends with {code}: {' | '.join(status_lines)[:600]}")
        if not findings.sentences:
            break
    return findings
