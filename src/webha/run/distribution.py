"""The fact that reports a machine's Linux distribution and release."""

from dataclasses import dataclass

from webha.ground import probe
from webha.ground.conversions import JsonSerializable
from webha.ground.fact import Probe


@dataclass(frozen=True)
class OsRelease(JsonSerializable):
    """The ID, version and codename from /etc/os-release, such as ``debian``, 13 and ``trixie``.

    ``release`` is None if the file has no whole version number, and ``codename`` is empty if it has no codename.
    """

    name: str
    release: int | None
    codename: str


class Distribution(Probe[OsRelease]):
    """The node's distribution, as an :class:`OsRelease`.

    pyinfra's own LinuxDistribution fact mistakes a line printed at login for the name of the first file.
    """

    def command(self) -> str:
        return probe.build_script(
            {"distribution": '. /etc/os-release; echo "${ID:-unknown} ${VERSION_ID:--} ${VERSION_CODENAME:-}"'}
        )

    def answer(self, answers: probe.Answers) -> OsRelease:
        """Parse the ID, the version and the optional codename."""
        name, release, *codename = answers["distribution"].text.split()
        return OsRelease(name, int(release) if release.isdigit() else None, *codename[:1] or [""])
