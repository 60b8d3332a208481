"""The model: what each site and each restore point must hold. It follows the manual, and imports no product code."""

from dataclasses import dataclass, field

LIVE, STAGING, OTHER = "main", "test", "blog"
TABLES = ("orders", "notes", "extra")  # few names, so that steps collide
FILES = ("a.txt", "2026/b.txt", "2026/c d.txt")
DAY = 86400
DAILY_POINTS, KEEP_ALL_DAYS, KEEP_UNDO_DAYS = 7, 2, 30

Tables = dict[str, list[str]]  # the sorted rows of each table that exists


@dataclass(frozen=True)
class Release:
    """A version of the code, and the content of its .env file."""

    version: str
    env: str


@dataclass
class Content:
    """Everything that a visitor can see of a site."""

    tables: Tables
    files: dict[str, str]
    release: Release
    key: str  # from the site's own settings file on the volume


@dataclass(frozen=True)
class Update:
    """A site's last update, which a rollback undoes."""

    former_release: Release
    has_changed_database: bool


@dataclass
class Point:
    """A restore point. The ``content`` of a site that was saved halfway through a replacement is unknown."""

    id: str
    site: str
    timestamp: float
    cause: str  # backup, copy, import or restore
    content: Content | None
    update: Update | None

    @property
    def is_regular(self) -> bool:
        return self.cause not in ("restore", "import")


@dataclass
class SiteModel:
    """A site's content, and what commands can take it back to."""

    content: Content
    update: Update | None = None
    dumps: dict[Release, Tables] = field(default_factory=dict)  # the tables when each release was replaced
    may_lack_dumps: bool = False  # after a full restore, because they are in no restore point
    moment: tuple[int, Tables] | None = None  # a second to restore to, and the tables at that time
    export: Content | None = None
    is_served: bool = True


def list_required_points(points: list[Point]) -> list[Point]:
    """Return those of a site's points, sorted by age, that retention must keep."""
    regular = [point for point in points if point.is_regular]
    last_by_day = {point.timestamp // DAY: point for point in regular}
    required = list(last_by_day.values())[-DAILY_POINTS:]
    for point in points:
        days = KEEP_ALL_DAYS if point.cause == "backup" else KEEP_UNDO_DAYS
        if point.timestamp > regular[-1].timestamp - days * DAY:
            required.append(point)
    return required
