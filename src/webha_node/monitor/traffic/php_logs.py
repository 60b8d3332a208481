"""Count the fatal errors in Apache's error log, the samples in PHP-FPM's slow log, and the slow jobs of cron."""

import re
from collections.abc import Iterable, Sequence
from itertools import groupby

from webha_node.monitor.logs import LogEntry, parse_lines
from webha_node.monitor.traffic import redaction
from webha_node.monitor.traffic.access_log import TallyFinder, count_failure
from webha_node.monitor.traffic.tally import SEPARATOR, Subject

CORE = "the core"
NETWORK, DATABASE, SLEEP, SESSION, FILES, QUEUE, CODE = (
    *("waits for another server", "waits for the database", "sleeps", "waits for a lock"),
    *("reads or writes a file or a connection", "waits for a worker", "computes"),
)
_ACTIVITIES = {
    NETWORK: r"curl_\w+|p?fsockopen|stream_s(ocket|elect)\w*|socket_\w+|"
    r"gethostby\w+|dns_\w+|get_headers|mail|__(soapCall|doRequest)",
    DATABASE: r"mysqli_\w+|query|execute|exec|commit",
    SLEEP: r"u?sleep|time_\w*sleep\w*",
    SESSION: r"session_start|flock",
    FILES: r"file(_\w+|size|mtime)?|f(open|read|gets|write|close|sync)|is_(file|dir|readable)|l?stat|scandir|"
    r"readdir|glob|rename|unlink|copy|mkdir|touch|readfile|move_uploaded_file|stream_get_contents",
}
_COMPONENT_PATTERN = re.compile(
    r"/(?:wp-content|app)/(mu-plugin|plugin|theme)s/([^/]+?)(?:\.php$|/)"
    r"|(?<!/core)(?<!/src)/(module|theme|profile)s/(?:contrib/|custom/)?([^/]+)/"
)
PLATFORM = "plugin woocommerce"  # other plugins call it, as they call the core
_FRAME_PATTERN = re.compile(r"\[0x[0-9a-f]+\] (\S+?)\(\) (.+):\d+")
# The first two are from templates/apache/request-notes.part. Drupal logs its exceptions itself.
_NOTE_PATTERN = re.compile(r"webha: (\S+) from (\S+) \((.*?)\) ended with status (\d+) after a fatal error: (.*)")
_HOST_PATTERN = re.compile(r"webha: waited (\d{1,6}\.\d+) s for ([\w.:\[\]-]+)")
_DRUPAL_PATTERN = re.compile(
    r'Uncaught PHP Exception (\S+): "(.*)" at (.+) line (\d+)'
    r"|([\w\\]*(?:Error|Exception)): (.*?) in (/\S+) on line (\d+)"
)
_JOB_PATTERN = re.compile(r"webha: the job (.+) took (\d{1,6}\.\d+) s")  # from the cron scripts


def name_component(path: str) -> str:
    """Return the plugin, module or theme that has this file, such as "plugin akismet"."""
    match = _COMPONENT_PATTERN.search(path.partition("/vendor/")[0] + "/" * ("/vendor/" in path))
    if not match or "/core/" in path[: match.start() + 1]:
        return CORE
    return redaction.make_printable(" ".join(filter(None, match.groups())))


def count_errors(lines: Iterable[bytes], find_tally: TallyFinder) -> None:
    for at, _, text in parse_lines(lines, "error.log", "AH01071"):
        tally = find_tally(at)
        for message in text.replace("\\\\", "\\").split("PHP message: ")[1:]:
            if host := _HOST_PATTERN.match(message):
                tally.add(Subject.HOSTS, redaction.make_printable(host[2]), float(host[1]))
            elif note := _NOTE_PATTERN.match(message):
                target, address, user_agent, status, details = note.groups()
                if place := re.match(r"(.*) in (/.+) on line (\d+)", details):
                    tally.add(Subject.FATAL_ERRORS, _describe_error(*place.groups()))
                if not status.startswith("5"):  # the access log does not show this failure
                    count_failure(tally, target, address, user_agent)
            elif exception := _DRUPAL_PATTERN.match(message):
                name, reason, path, line = (group for group in exception.groups() if group is not None)
                short_name = name.rpartition("\\")[2]
                tally.add(Subject.FATAL_ERRORS, _describe_error(f"{short_name}: {reason}", path, line))


def _describe_error(message: str, path: str, line: str) -> str:
    text = redaction.redact_message(re.sub(r"^Uncaught | in /\S+:\d+$", "", message))
    return SEPARATOR.join((name_component(path), text, redaction.make_printable(f"{path.rpartition('/')[2]}:{line}")))


def count_traces(lines: Iterable[bytes], find_tally: TallyFinder) -> None:
    """Count where each slow request was when PHP-FPM looked. Empty lines separate the samples."""
    for _, entries in groupby(parse_lines(lines, "php-slow.log", ""), key=lambda entry: bool(entry[2])):
        sample = list(entries)
        frames = [(match[1], match[2]) for entry in sample if (match := _FRAME_PATTERN.fullmatch(entry[2]))]
        if frames:
            find_tally(sample[0][0]).add(Subject.TRACES, _describe_trace(frames))


def _describe_trace(frames: Sequence[tuple[str, str]]) -> str:
    """``frames`` has each function with the file that called it, from the innermost."""
    function, caller = frames[0]
    if caller.endswith("/prepend.php"):
        return SEPARATOR.join((CORE, QUEUE, "prepend.php"))
    activity = next((name for name, pattern in _ACTIVITIES.items() if re.fullmatch(pattern, function)), CODE)
    places = [(component, path) for _, path in frames if (component := name_component(path)) != CORE]
    if places and places[0][0] == PLATFORM:
        places = [place for place in places if place[0] != PLATFORM and "plugin " in place[0]] or places
    component, path = places[0] if places else (CORE, caller)
    return SEPARATOR.join((component, activity, redaction.make_printable(path.rpartition("/")[2])))


def count_cron_jobs(journal: Iterable[LogEntry], find_tally: TallyFinder) -> None:
    for at, _, text in journal:
        if job := _JOB_PATTERN.fullmatch(text):
            find_tally(at).add(
                Subject.CRON_JOBS, redaction.make_printable(redaction.redact_name(job[1])), float(job[2])
            )
