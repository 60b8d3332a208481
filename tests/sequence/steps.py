"""The steps of a sequence. Each one runs on the cluster, updates the model, and is followed by all checks."""

import hashlib
import re
import time
from collections.abc import Callable
from copy import deepcopy
from dataclasses import replace
from functools import partial
from itertools import count

from tests.sequence import model
from tests.sequence.driver import CONFIRM, REFUSED, Driver, Result
from tests.sequence.model import FILES, LIVE, STAGING, TABLES, Point, Release, SiteModel, Update
from tests.sequence.plan import Step
from tests.sequence.repository import Snapshot


class Sequence:
    """A cluster and its model. Each kind of step is a method that takes a site, and a number that varies it."""

    def __init__(self, driver: Driver) -> None:
        self.driver = driver
        self.sites = {name: SiteModel(driver.visit(name)) for name in driver.sites}
        self.points: list[Point] = []
        self._numbers = count(1000)  # all values have the same length, so that no size gives a change away
        self._step = Step("write", LIVE)
        self._undo: Callable[[], None] | None = None
        self._may_lack_logs = False

    def take_step(self, step: Step) -> None:
        self._step = step
        getattr(self, step.kind.replace("-", "_"))(step.site, step.number)
        self.check_sites()

    def check_sites(self, skipped: str = "") -> None:
        """Compare every site with the model, also those that the step should not have touched."""
        for name, site in self.sites.items():
            if site.is_served and name != skipped:
                tables = self.driver.read_tables(name)
                assert tables == site.content.tables, f"{name}: the database has {tables}, not {site.content.tables}"
                seen = self.driver.wait_for_content(name, site.content)
                assert seen == site.content, f"{name}: visitors get {seen}, not {site.content}"

    def make_value(self, prefix: str) -> str:
        return f"{prefix}-{next(self._numbers)}"

    # What the site and its owner do between commands.

    def write(self, name: str, number: int) -> None:
        """Add a row and write a file. Sometimes also delete a file, drop a table or edit the settings."""
        content, table, row = self.sites[name].content, TABLES[number % 3], self.make_value("row")
        self.driver.insert_row(name, table, row)
        content.tables.setdefault(table, []).append(row)
        file = FILES[number // 3 % 3]
        content.files[file] = self.make_value("text")
        self.driver.write_file(name, file, content.files[file])
        if number % 4 == 1 and content.files.pop(FILES[number % 3], None):
            self.driver.write_file(name, FILES[number % 3], "")
        if number % 5 == 1 and content.tables.pop("extra", None):
            self.driver.drop_table(name, "extra")
        if number % 4 == 2:
            content.key = self.make_value("key")
            self.driver.write_key(name, content.key)

    def note_time(self, name: str, _number: int) -> None:
        second = int(time.time()) + 1
        time.sleep(second + 0.01 - time.time())
        self.sites[name].moment = second, deepcopy(self.sites[name].content.tables)

    def pass_days(self, name: str, number: int) -> None:
        """Let days pass, and make the backup that applies the retention."""
        seconds = (3, 1, 3, 9, 40)[number % 5] * model.DAY
        new_ids = self.driver.repository.age_points(seconds)
        for point in self.points:
            point.id, point.timestamp = new_ids[point.id], point.timestamp - seconds
        for site in self.sites.values():
            site.moment = None
        self._undo = None  # it names a point's former ID
        self.backup(name, number)

    # The commands.

    def backup(self, name: str, _number: int) -> None:
        self.run(name, "backup", "--site", name, saves="backup")

    def drill(self, name: str, _number: int) -> None:
        self.run(name, "drill", "--site", name, codes=(0,) if self._find_latest(name) else (1, REFUSED))

    def rotate(self, name: str, _number: int) -> None:
        self.run(name, "rotate", "--part", "database")

    def restore(self, name: str, _number: int) -> None:
        self._restore(name, self._find_latest(name), "all", "", ("restore", "--site", name, *CONFIRM))

    def restore_point(self, name: str, number: int) -> None:
        points = [point for point in self.points if point.site == name and point.content]
        point = points[number % len(points)] if points else None
        arguments = ("restore", "--site", name, "--point", point.id if point else "abcdef01", *CONFIRM)
        self._restore(name, point, "all", "", arguments)

    def restore_database(self, name: str, _number: int) -> None:
        self._restore_latest(name, "database", "", "--part", "database")

    def restore_files(self, name: str, _number: int) -> None:
        self._restore_latest(name, "files", "", "--part", "files")

    def restore_table(self, name: str, number: int) -> None:
        table = TABLES[number % 3]
        self._restore_latest(name, "table", table, "--table", f"sequence_{table}")

    def restore_path(self, name: str, number: int) -> None:
        file = FILES[number % 3]
        self._restore_latest(name, "path", file, "--path", f"{self.driver.uploads_path}/{file}")

    def restore_until(self, name: str, number: int) -> None:
        if self.sites[name].moment is None:
            self.note_time(name, number)
            self.write(name, number)
        second, tables = self.sites[name].moment
        if point := self._find_latest(name, second):
            point = replace(point, content=replace(point.content, tables=tables))
        until = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(second))
        arguments = ("restore", "--site", name, "--part", "database", "--until", until, *CONFIRM)
        self._restore(name, point, "database", "", arguments)

    def undo(self, name: str, number: int) -> None:
        """Run the command with which the last one that replaced data ended."""
        if self._undo is None:
            self.restore_point(name, number)
        else:
            self._undo()

    def copy(self, name: str, _number: int) -> None:
        self.copy_content(name, self.sites[_get_partner(name)].content)

    def copy_point(self, name: str, number: int) -> None:
        """Fill the site from one of its partner's restore points."""
        if not (points := [point for point in self.points if point.site == _get_partner(name) and point.content]):
            self.run(name, "copy", _get_partner(name), name, "--point", "abcdef01", *CONFIRM, codes=(REFUSED,))
            return
        point = points[number % len(points)]
        self.copy_content(name, point.content, "--point", point.id)

    def copy_content(self, name: str, origin: model.Content, *options: str) -> None:
        site, saves = self.sites[name], "" if "--no-before" in options else "copy"
        options += CONFIRM if name == LIVE else ()
        result = self.run(name, "copy", _get_partner(name), name, *options, saves=saves)
        self._undo = None
        if saves:
            self._remember_undo(name, result, "all", "")
        release = Release(origin.release.version, site.content.release.env)
        site.content = replace(deepcopy(origin), release=release, key=site.content.key)
        site.update, site.dumps = None, {}

    def update(self, name: str, _number: int, row: str = "") -> None:
        release = Release(f"{self.make_value('version')}-{time.time():.0f}", f"env-{name}")
        result = self.run(name, "update", "--site", name, *self.driver.prepare_source(release, row))
        self._switch_release(name, release, result, row)

    def update_with_commands(self, name: str, number: int) -> None:
        self.update(name, number, self.make_value("row"))

    def promote(self, name: str, _number: int) -> None:
        current = self.sites[name].content.release
        release = Release(self.sites[_get_partner(name)].content.release.version, current.env)
        result = self.run(name, "promote", _get_partner(name), name)
        if release != current or result.undo:
            self._switch_release(name, release, result, "")

    def rollback(self, name: str, _number: int) -> None:
        update, arguments = self.sites[name].update, ("rollback", "--site", name)
        if update is None:
            self.run(name, *arguments, codes=(0, REFUSED))
        elif update.has_changed_database:
            self.run(name, *arguments, codes=(REFUSED,))
            self._roll_back(name, update, (*arguments, *CONFIRM))
        else:
            self._roll_back(name, update, arguments)

    def export(self, name: str, _number: int) -> None:
        self.run(name, "export", "--site", name, "--to", f"export-{name}")
        self.sites[name].export = deepcopy(self.sites[name].content)

    def import_site(self, name: str, number: int) -> None:
        """Import the last export. That is refused until the owner has emptied the database."""
        site = self.sites[name]
        if site.export is None:
            self.export(name, number)
        dump, files = f"export-{name}/database.sql.gz", f"export-{name}/files.tar.gz"
        arguments = ("import", "--site", name, "--database", dump, "--files", files, "--force")
        self.run(name, *arguments, codes=(REFUSED,))
        self.check_sites()
        self.driver.empty_database(name)
        self.run(name, *arguments)
        site.content.tables, site.content.files = site.export.tables, site.export.files | site.content.files
        site.export = None

    def import_again(self, name: str, number: int) -> None:
        """Replace the site's database, its uploads or both by the last export."""
        site = self.sites[name]
        if site.export is None:
            self.export(name, number)
            self.write(name, number)
        parts = {"database": "database.sql.gz", "files": "files.tar.gz"}
        parts.pop(("", "database", "files")[number % 3], None)
        options = (word for part, file in parts.items() for word in (f"--{part}", f"export-{name}/{file}"))
        arguments = ("import", "--site", name, "--replace", *options, *CONFIRM)
        if name == LIVE:
            self.run(name, *arguments, codes=(REFUSED,))
        if "files" in parts and not site.export.files:  # an empty folder is taken for a mistake
            return
        result = self.run(name, *arguments, *(("--live",) if name == LIVE else ()), saves="import")
        self._remember_undo(name, result, "all", "")
        if "database" in parts:
            site.content.tables, site.update, site.dumps = deepcopy(site.export.tables), None, {}
        if "files" in parts:
            site.content.files = dict(site.export.files)
        site.export = None

    def run(self, name: str, *arguments: str, codes: tuple[int, ...] = (0,), saves: str = "") -> Result:
        """Run a command for the site ``name``, and check its exit code and the restore points that it made."""
        is_interrupted = bool(self._step.fault) and codes == (0,) and arguments[0] != "export"  # that only prepares
        if is_interrupted:
            arguments = self._interrupt(name, arguments)
        result = self.driver.run(*arguments)
        assert result.code in codes, f"{' '.join(arguments)} exited with {result.code}:\n{result.output}"
        assert "Traceback" not in result.output, result.output
        causes = (
            [saves, *(["restore"] if is_interrupted and saves != "import" else [])]
            if saves and result.code == 0
            else []
        )
        self._check_points(name, causes)
        return result

    def _interrupt(self, name: str, arguments: tuple[str, ...]) -> tuple[str, ...]:
        """Interrupt a command, check that nobody sees half of its work, and return the advised command."""
        self.driver.interrupt(self._step.fault, name, *arguments)
        self._may_lack_logs |= self._step.fault == "power-cut"
        if name == STAGING and self._step.number % 2 and not self.driver.lacks_node:
            rotation = self.driver.run("rotate", "--part", "database")
            assert rotation.code == 0, rotation.output
        seen = self.driver.visit(name)
        assert seen in (None, self.sites[name].content), f"{name} serves {seen} after the interruption"
        self.check_sites(skipped=name)
        advice = self.driver.read_advice(name)
        if arguments[0] == "update":  # the owner's commands are options here, but settings in real life
            assert advice[0] == "update", advice
            return arguments
        return advice

    def _check_points(self, name: str, causes: list[str]) -> None:
        """Check that there is a new point for each cause, that the first has the site, and that none is lost."""
        snapshots = {snapshot.id: snapshot for snapshot in self.driver.repository.list_points()}
        known_ids = {point.id for point in self.points}
        new = [snapshot for snapshot in snapshots.values() if snapshot.id not in known_ids]
        assert [snapshot.site for snapshot in new] == [name] * len(causes), f"expected points for {causes}, got {new}"
        for snapshot, cause in zip(new, causes, strict=True):
            content = deepcopy(self.sites[name].content) if snapshot is new[0] else None
            self.points.append(Point(snapshot.id, name, snapshot.timestamp, cause, content, self.sites[name].update))
            if content:
                self._check_saved_content(snapshot, content)
        required = self.points
        if causes == ["backup"]:
            required = model.list_required_points([point for point in self.points if point.site == name])
            required += [point for point in self.points if point.site != name]
        lost = [point for point in required if point.id not in snapshots]
        assert not lost, f"these restore points were deleted: {lost}"
        self.points = [point for point in self.points if point.id in snapshots]

    def _check_saved_content(self, snapshot: Snapshot, content: model.Content) -> None:
        rows = set(re.findall(r"'(row-\d+)'", self.driver.repository.read_file(snapshot, "database.sql")))
        assert rows == {row for table in content.tables.values() for row in table}, f"the new point has {rows}"
        checksums = self.driver.repository.read_file(snapshot, "files.sha256")
        for file, text in content.files.items():
            assert hashlib.sha256(text.encode()).hexdigest() in checksums, f"the new point lacks {file}"

    def _find_latest(self, name: str, before: float = float("inf")) -> Point | None:
        points = [point for point in self.points if point.site == name and point.is_regular]
        return next((point for point in reversed(points) if point.timestamp <= before), None)

    def _restore_latest(self, name: str, part: str, item: str, *options: str) -> None:
        self._restore(name, self._find_latest(name), part, item, ("restore", "--site", name, *options, *CONFIRM))

    def _restore(self, name: str, point: Point | None, part: str, item: str, arguments: tuple[str, ...]) -> None:
        """Run a restore that must bring back a ``part`` of ``point``, or only the table or file ``item``."""
        site = self.sites[name]
        if point is None or (item and item not in {*point.content.tables, *point.content.files}):
            self.run(name, *arguments, codes=(REFUSED,))
            return
        codes = (0, REFUSED) if "--until" in arguments and self._may_lack_logs else (0,)
        replaces = not item or item in {*site.content.tables, *site.content.files}  # otherwise nothing is saved first
        result = self.run(name, *arguments, codes=codes, saves="restore" if replaces else "")
        if result.code == REFUSED:
            return
        self._undo = None
        if replaces:
            self._remember_undo(name, result, part, item)
        saved = deepcopy(point.content)
        if part == "all":
            is_announced = "your settings in" in result.output or self._step.fault
            assert saved.key == site.content.key or is_announced, f"the settings changed unannounced:\n{result.output}"
            site.content, site.update, site.may_lack_dumps = saved, point.update, True
        elif part == "database":
            site.content.tables = saved.tables
        elif part == "files":
            site.content.files = saved.files
        elif part == "table":
            site.content.tables[item] = saved.tables[item]
        else:
            site.content.files[item] = saved.files[item]

    def _remember_undo(self, name: str, result: Result, part: str, item: str) -> None:
        saved = next(point for point in reversed(self.points) if point.content)
        assert saved.id[:8] in " ".join(result.undo), f"no command restores {saved.id[:8]}:\n{result.output}"
        self._undo = partial(self._restore, name, saved, part, item, result.undo)

    def _switch_release(self, name: str, release: Release, result: Result, row: str) -> None:
        site = self.sites[name]
        site.update, site.may_lack_dumps = Update(site.content.release, bool(row)), False
        site.dumps[site.content.release] = deepcopy(site.content.tables)
        site.content.release = release
        if row:
            site.content.tables.setdefault("notes", []).append(row)
        assert result.undo, f"no command undoes it:\n{result.output}"
        self._undo = partial(self._roll_back, name, site.update, result.undo)

    def _roll_back(self, name: str, update: Update, arguments: tuple[str, ...]) -> None:
        site = self.sites[name]
        may_refuse = update.has_changed_database and site.may_lack_dumps
        result = self.run(name, *arguments, codes=(0, REFUSED) if may_refuse else (0,))
        if result.code == REFUSED:
            return
        site.dumps[site.content.release], self._undo = deepcopy(site.content.tables), None
        if update.has_changed_database:
            assert result.undo, f"no command undoes it:\n{result.output}"
            site.content.tables = deepcopy(site.dumps[update.former_release])
            self._undo = partial(self._roll_back, name, Update(site.content.release, True), result.undo)
        site.content.release, site.update = update.former_release, None


def _get_partner(name: str) -> str:
    return STAGING if name == LIVE else LIVE
