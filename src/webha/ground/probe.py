"""One round trip to a node that answers several questions at once.

A probe is a shell script that runs each question in turn and frames its output, so that a fact costs one SSH
exec however much it wants to know. What a node did not say is never taken for "nothing": a question without its
closing frame is missing from the result, and asking for it raises :class:`ProbeError`.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from shlex import quote

OPENING = "@@webha-begin"
CLOSING = "@@webha-end"
STDERR = "@@webha-stderr"
# Programs speak the language of whoever logged in; what is read, or looked for in their words, is English.
ENGLISH = "export LC_ALL=C.UTF-8; unset LANGUAGE"
# For the cluster's own addresses: a proxy in /etc/environment or ~/.curlrc would answer in their place.
CURL = "curl -q --noproxy '*'"


# A file's name or a message in another encoding: what is no UTF-8 would end the reading of all that follows.
_AS_TEXT = "| iconv -c -f UTF-8 -t UTF-8"

# Lines on standard error that are no answer and no failure. Indented lines after one continue it.
_WARNING = re.compile(
    r"(\S+: )*(warning|notice|deprecated)\b|[WN]: |PHP (Warning|Notice|Deprecated)\b|(\[[^]]*\] )*\[\w*:warn\]|AH00558: "
    r"|Dump was interrupted|\S+: Deprecated program name",
    re.IGNORECASE,
)

_BEFORE, _AFTER = "webha_errors=$( { ", "\n} 2>&1 >&3 3>&- </dev/null )"  # around each command


class ProbeError(ValueError):
    """The node's answer is incomplete or not in the form its daemon promises."""


@dataclass(frozen=True)
class Answer:
    """One question's output (standard output, then standard error without warnings) and exit status."""

    text: str
    status: int

    @property
    def ok(self) -> bool:
        """Whether the question's command ended with status 0."""
        return self.status == 0

    @property
    def lines(self) -> list[str]:
        """The output's lines, without empty ones."""
        return [line for line in self.text.splitlines() if line.strip()]


class Answers(dict[str, Answer]):
    """The answers of one probe by the question's name."""

    last_read: str | None = None  # the question that a parser was at when it failed

    def __getitem__(self, key: str) -> Answer:
        self.last_read = key
        return super().__getitem__(key)

    def __missing__(self, key: str) -> Answer:
        raise ProbeError(f"the node did not answer {key!r}")


def script(questions: Mapping[str, str]) -> str:
    """Return the shell script that asks ``questions`` (name to command) and frames each answer."""
    parts = [ENGLISH, "exec 3>&1"]
    for name, command in questions.items():
        parts.append(
            f"printf '%s\\n' '{OPENING} {name}'; {_BEFORE}{command}{_AFTER}; webha_status=$?; "
            f"""[ -z "$webha_errors" ] || printf '\\n%s\\n%s' '{STDERR} {name}' "$webha_errors"; """
            f"printf '\\n%s %s\\n' '{CLOSING} {name}' $webha_status"
        )
    return f"{{ {'; '.join(parts)}; }} {_AS_TEXT}"


def find_command(text: str, question: str) -> str | None:
    """Return the command of a question in the ``text`` of a :func:`script`."""
    _, found, rest = text.partition(f"'{OPENING} {question}'; {_BEFORE}")
    return rest.partition(_AFTER)[0] if found else None


# Its lines are what each answer begins with. What has no status yet is cut off.
_TELL = f"""{{
  file = d "/" (NR - 1); status = 124
  print
  while ((getline line < file) > 0) print "|" line
  getline status < (file ".status")
  print "\\n{CLOSING} " substr($0, {len(OPENING) + 2}) " " status
}}"""


def together(questions: Mapping[str, str], seconds: int, lanes: int | None = None) -> str:
    """Return the script that asks ``questions`` at the same time and takes what is said within ``seconds``.

    ``lanes``: so many at a time, where the node is slow; each then has half of the time, unless all have a lane. ``$begun`` is the node's uptime at the start.

    What is not is a frame with status 124 (or 137) and what was said so far. A process that cannot be killed (it waits for a
    file system) is left behind, and not waited for. :func:`apart` reads it.
    """
    limit = seconds // 2 if lanes and lanes < len(questions) else seconds
    asked = [
        f"timeout -k 1 {limit} sh -c {quote(command)} > $d/{number} 2>&1 < /dev/null; "
        f"echo $? > $d/ended.{number}; mv $d/ended.{number} $d/{number}.status"
        for number, command in enumerate(questions.values())
    ]
    lanes = min(lanes or len(asked), len(asked))
    begun = "\n".join(f"( {'; '.join(asked[lane::lanes])} ) > /dev/null 2>&1 < /dev/null &" for lane in range(lanes))
    openings = " ".join(f"'{OPENING} {name}'" for name in questions)
    # No processes but sleep(1) while it waits, and one that tells all: a node with little of a processor needs it for the questions.
    # In memory first: a disk that is full or read-only is among what is asked for.
    return (
        f"d=$(mktemp -d -p /run 2>/dev/null || mktemp -d -p /dev/shm 2>/dev/null || mktemp -d) || exit 1\n{ENGLISH}\n"
        f"read begun _ < /proc/uptime; export begun; end=$(( ${{begun%.*}} + {seconds} + 1 ))\n{begun}\n"
        f'while set -- $d/*.status; {{ [ ! -e "$1" ] || [ $# -lt {len(questions)} ]; }} && read now _ < /proc/uptime && '
        "[ ${now%.*} -le $end ]; do sleep 0.1; done\n"
        f"printf '%s\\n' {openings} | awk -v d=$d {quote(_TELL)} {_AS_TEXT}\nrm -rf $d"
    )


def many(scripts: Sequence[str], seconds: int) -> str:
    """Return the script that runs whole probes, a few at the same time, each for ``seconds`` at most. :func:`each` reads it.

    It is long, so it is meant for a shell's standard input: an argument holds 128 KiB.
    """
    files = "\n".join(f"printf '%s\\n' {quote(one)} > {number}" for number, one in enumerate(scripts))
    return f"""\
d=$(mktemp -d -p /run 2>/dev/null || mktemp -d -p /dev/shm 2>/dev/null || mktemp -d) && cd "$d" || exit 1
{files}
ls | sort -n | xargs -P $(($(nproc) + 1)) -I @ sh -c 'timeout -k 1 {seconds} sh @ > @.begun 2>/dev/null < /dev/null; [ $? -ge 124 ] || mv @.begun @.said'
grep -aH '' *.said
cd /; rm -rf "$d"
"""


def each(output: Iterable[str]) -> dict[int, list[str]]:
    """Take the output of :func:`many` apart: the number of each script that came to its end, to its lines."""
    found: dict[int, list[str]] = {}
    for line in output:
        number, mark, said = line.partition(".said:")
        if mark and number.isdigit():
            found.setdefault(int(number), []).append(said)
    return found


def read(output: Iterable[str]) -> Answers:
    """Take a probe's output apart. Lines outside of frames (a login banner, say) are ignored."""
    answers = Answers()
    name: str | None = None
    text: list[str] = []
    for line in output:
        if line.startswith(f"{OPENING} "):
            name, text = line.split(" ", 1)[1], []
        elif name is not None and line.startswith(f"{CLOSING} {name} "):
            answers[name] = Answer(_join_streams(text, f"{STDERR} {name}"), int(line.rsplit(" ", 1)[1]))
            name = None
        elif name is not None:
            text.append(line)
    return answers


def _join_streams(lines: list[str], separator: str) -> str:
    """Append standard error to standard output, without its warnings.

    Errors stay even with exit status 0: in a pipeline they are the only sign that the output is incomplete.
    """
    split = lines.index(separator) if separator in lines else len(lines)
    kept = ["\n".join(lines[:split]).rstrip("\n")]
    in_warning = False
    for line in lines[split + 1 :]:
        in_warning = bool(_WARNING.match(line)) or (in_warning and line[:1].isspace())
        if not in_warning:
            kept.append(line)
    return "\n".join(filter(None, kept))


def apart(output: Iterable[str]) -> Answers:
    """Take the output of :func:`together` apart; an answer may be a probe's own output."""
    return Answers(
        {
            name: Answer("\n".join(line.removeprefix("|") for line in answer.text.splitlines()), answer.status)
            for name, answer in read(output).items()
        }
    )


def first_word(answer: Answer) -> str | None:
    """Return the first word of an answer, None where it is empty."""
    return next(iter(answer.text.split()), None)
