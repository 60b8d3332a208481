"""Shell scripts that run several queries on a node in one round trip, and parsers for their output.

A probe is a shell script that runs named commands (queries) and frames each one's output with marker lines. A fact
therefore costs one SSH exec, however much it reads. Missing output is never mistaken for empty output: a query without
its closing marker is absent from the result, and accessing it raises :class:`ProbeError`.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from shlex import quote

from webha.ground.text import split_lines

BEGIN_MARKER = "@@webha-begin"
END_MARKER = "@@webha-end"
STDERR_MARKER = "@@webha-stderr"
# Programs use the language of the login user, but the parsers and search patterns expect English.
SET_ENGLISH_LOCALE = "export LC_ALL=C.UTF-8; unset LANGUAGE"
# Use this for the cluster's own addresses. Otherwise a proxy set in /etc/environment or ~/.curlrc would answer instead.
CURL_WITHOUT_PROXY = "curl -q --noproxy '*'"


# Drops bytes that are not UTF-8, such as a file name or message in another encoding. They would make all following
# output unreadable.
_UTF8_FILTER = "| iconv -c -f UTF-8 -t UTF-8"

# Matches lines on standard error that are neither output nor a failure. Indented lines after a match continue it.
_WARNING_PATTERN = re.compile(
    r"(\S+: )*(warning|notice|deprecated)\b|[WN]: |PHP (Warning|Notice|Deprecated)\b|(\[[^]]*\] "
    r")*\[\w*:warn\]|AH00558: "
    r"|Dump was interrupted|\S+: Deprecated program name",
    re.IGNORECASE,
)

_COMMAND_PREFIX, _COMMAND_SUFFIX = "webha_errors=$( { ", "\n} 2>&1 >&3 3>&- </dev/null )"


class ProbeError(ValueError):
    """The error for probe output that is incomplete or not in the daemon's documented format."""


@dataclass(frozen=True)
class Answer:
    """The output and exit status of one query.

    ``text`` is standard output, followed by standard error without warnings.
    """

    text: str
    status: int

    @property
    def ok(self) -> bool:
        """True if the query's command exited with status 0."""
        return self.status == 0

    @property
    def lines(self) -> list[str]:
        """The non-empty lines of the output."""
        return [line for line in split_lines(self.text) if line.strip()]


class Answers(dict[str, Answer]):
    """The answers of one probe, by query name."""

    last_read: str | None = None  # the query that was accessed last, for the error message if parsing fails

    def __getitem__(self, key: str) -> Answer:
        self.last_read = key
        return super().__getitem__(key)

    def __missing__(self, key: str) -> Answer:
        raise ProbeError(f"the node did not answer {key!r}")


def build_script(queries: Mapping[str, str]) -> str:
    """Return a shell script that runs ``queries`` (name to command) in turn and frames each output."""
    parts = [SET_ENGLISH_LOCALE, "exec 3>&1"]
    for name, command in queries.items():
        parts.append(
            f"printf '%s\\n' '{BEGIN_MARKER} {name}'; {_COMMAND_PREFIX}{command}{_COMMAND_SUFFIX}; webha_status=$?; "
            f"""[ -z "$webha_errors" ] || printf '\\n%s\\n%s' '{STDERR_MARKER} {name}' "$webha_errors"; """
            f"printf '\\n%s %s\\n' '{END_MARKER} {name}' $webha_status"
        )
    return f"{{ {'; '.join(parts)}; }} {_UTF8_FILTER}"


def find_command(text: str, query: str) -> str | None:
    """Return the command of the named query in a script from :func:`build_script`, or None."""
    _, separator, rest = text.partition(f"'{BEGIN_MARKER} {query}'; {_COMMAND_PREFIX}")
    return rest.partition(_COMMAND_SUFFIX)[0] if separator else None


def skip_queries(script: str, *queries: str) -> str:
    """Return a script from :func:`build_script` in which the named queries succeed at once, without output."""
    for query in queries:
        command = find_command(script, query)
        if command is None:
            raise KeyError(query)
        start = f"'{BEGIN_MARKER} {query}'; {_COMMAND_PREFIX}"
        script = script.replace(start + command, f"{start}true")
    return script


# An awk program that prints the framed output of every query. Its input lines are the begin markers. A query that has
# no exit status yet is reported as timed out.
_PRINT_ANSWERS_AWK = f"""{{
  file = d "/" (NR - 1); status = 124
  print
  while ((getline line < file) > 0) print "|" line
  getline status < (file ".status")
  print "\\n{END_MARKER} " substr($0, {len(BEGIN_MARKER) + 2}) " " status
}}"""


def compute_query_limit(count: int, seconds: int, lanes: int | None) -> int:
    """Return the seconds that :func:`build_parallel_script` gives each of ``count`` queries."""
    return seconds // 2 if lanes and lanes < count else seconds


def build_parallel_script(queries: Mapping[str, str], seconds: int, lanes: int | None = None) -> str:
    """Return a shell script that runs ``queries`` in parallel and collects their output for ``seconds``.

    ``lanes`` limits how many queries run at once, for slow nodes. If there are more queries than lanes, each gets half
    of the time. Queries can use ``$begun``, the node's uptime when the script started.

    A query that times out is reported with status 124 (or 137) and its output so far. The script does not wait for a
    process that cannot be killed, such as one blocked on a file system. Parse the output with :func:`split_output`.
    """
    limit = compute_query_limit(len(queries), seconds, lanes)
    commands = [
        f"timeout -k 1 {limit} sh -c {quote(command)} > $d/{index} 2>&1 < /dev/null; "
        f"echo $? > $d/ended.{index}; mv $d/ended.{index} $d/{index}.status"
        for index, command in enumerate(queries.values())
    ]
    lanes = min(lanes or len(commands), len(commands))
    background_jobs = "\n".join(
        f"( {'; '.join(commands[lane::lanes])} ) > /dev/null 2>&1 < /dev/null &" for lane in range(lanes)
    )
    begin_markers = " ".join(f"'{BEGIN_MARKER} {name}'" for name in queries)
    # The script starts only sleep(1) while it waits, and one process to print all answers, because a node with little
    # CPU needs it for the queries. It prefers a temporary directory in memory, because a full or read-only disk is one
    # of the conditions that the queries detect.
    return (
        "d=$(mktemp -d -p /run 2>/dev/null || mktemp -d -p /dev/shm 2>/dev/null || mktemp -d) || exit 1\n"
        f"{SET_ENGLISH_LOCALE}\n"
        f"read begun _ < /proc/uptime; export begun; end=$(( ${{begun%.*}} + {seconds} + 1 ))\n{background_jobs}\n"
        f'while set -- $d/*.status; {{ [ ! -e "$1" ] || [ $# -lt {len(queries)} ]; }} && read now _ < /proc/uptime && '
        "[ ${now%.*} -le $end ]; do sleep 0.1; done\n"
        f"printf '%s\\n' {begin_markers} | awk -v d=$d {quote(_PRINT_ANSWERS_AWK)} {_UTF8_FILTER}\nrm -rf $d"
    )


def build_batch_script(scripts: Sequence[str], seconds: int) -> str:
    """Return a shell script that runs several probe scripts, a few at a time, each for up to ``seconds``.

    Pass it to a shell on standard input, because it can exceed the 128 KiB limit for one argument. Parse the output
    with :func:`split_batch_output`.
    """
    files = "\n".join(f"printf '%s\\n' {quote(probe_script)} > {index}" for index, probe_script in enumerate(scripts))
    return f"""\
d=$(mktemp -d -p /run 2>/dev/null || mktemp -d -p /dev/shm 2>/dev/null || mktemp -d) && cd "$d" || exit 1
{files}
ls | sort -n | xargs -P $(($(nproc) + 1)) -I @ sh -c 'timeout -k 1 {seconds} sh @ > @.begun 2>/dev/null < \
/dev/null; [ $? -ge 124 ] || mv @.begun @.said'
grep -aH '' *.said
cd /; rm -rf "$d"
"""


def split_batch_output(output: Iterable[str]) -> dict[int, list[str]]:
    """Split the output of :func:`build_batch_script` into the lines of each finished script, by index."""
    lines_by_script: dict[int, list[str]] = {}
    for line in output:
        number, separator, text = line.partition(".said:")
        if separator and number.isdigit():
            lines_by_script.setdefault(int(number), []).append(text)
    return lines_by_script


def parse_answers(output: Iterable[str]) -> Answers:
    """Parse a probe's output into answers, ignoring lines outside the frames, such as a login banner."""
    answers = Answers()
    name: str | None = None
    text: list[str] = []
    for line in output:
        if line.startswith(f"{BEGIN_MARKER} "):
            name, text = line.split(" ", 1)[1], []
        elif name is not None and line.startswith(f"{END_MARKER} {name} "):
            answers[name] = Answer(_join_streams(text, f"{STDERR_MARKER} {name}"), int(line.rsplit(" ", 1)[1]))
            name = None
        elif name is not None:
            text.append(line)
    return answers


def _join_streams(lines: list[str], separator: str) -> str:
    """Append standard error to standard output, without its warnings.

    Errors stay even with exit status 0: in a pipeline they are the only sign that the output is incomplete.
    """
    separator_index = lines.index(separator) if separator in lines else len(lines)
    parts = ["\n".join(lines[:separator_index]).rstrip("\n")]
    in_warning = False
    for line in lines[separator_index + 1 :]:
        in_warning = bool(_WARNING_PATTERN.match(line)) or (in_warning and line[:1].isspace())
        if not in_warning:
            parts.append(line)
    return "\n".join(filter(None, parts))


def split_output(output: Iterable[str]) -> Answers:
    """Split the output of :func:`build_parallel_script` into answers, which may hold nested probes."""
    return Answers(
        {
            name: Answer("\n".join(line.removeprefix("|") for line in split_lines(answer.text)), answer.status)
            for name, answer in parse_answers(output).items()
        }
    )


def get_first_word(answer: Answer) -> str | None:
    """Return the first word of an answer, or None if the answer is empty."""
    return next(iter(answer.text.split()), None)
