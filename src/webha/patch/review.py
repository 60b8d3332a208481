"""Decide which of a node's downloads are applied together."""

from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from webha.formats.errors import ReleaseError
from webha.patch.packages import Package
from webha.patch.requirements import PlannedSite
from webha.patch.selection import Selection, read_version, review_package
from webha.site.source.wordpress_org import PackageError
from webha_node.site.updates.script import clean_text

CORE = Package("core", "wordpress", "0")


@dataclass
class Review:
    """The node's result, which the control machine's decisions are added to."""

    selection: Selection
    packages: list[Package]
    required_cores: dict[Package, str]  # the version of WordPress that each offer requires
    withheld: set[str]  # see PlannedSite
    notes: list[str]
    failures: list[str]  # only with keep_going
    accepted: dict[Package, str] = field(default_factory=dict)  # each with the line that announces it

    @classmethod
    def parse(cls, result: Any, selection: Selection) -> Review:
        """Read the result of templates/wordpress/update-downloads.part. Raises ReleaseError."""
        try:
            packages = [Package(**entry) for entry in result["packages"]]
            required_cores, withheld, notes, failures = (
                list(map(clean_text, result.get(key, ())))
                for key in ("required_cores", "withheld", "notes", "failures")
            )
        except (KeyError, TypeError) as error:
            raise ReleaseError("the node has returned an invalid list of updates: check the site's plugins") from error
        return cls(selection, packages, dict(zip(packages, required_cores, strict=False)), {*withheld}, notes, failures)

    def accept_packages(self, folder: Path, docroot: Path, server: str, has_fixed_core: bool) -> None:
        """Fill ``accepted`` from the packages in ``folder``, for the source in ``docroot``. Raises ReleaseError."""
        for number, package in enumerate(self.packages):
            (folder / str(number)).rename(folder / package.folder_name)
        code = [package for package in self.packages if not package.language]
        for package in code:
            if package.kind == "core" and has_fixed_core:
                self._leave_out(package, f"{package} is left out: name its zip file in wordpress_archive")
            else:
                self._verify_package(package, folder, docroot, server)
        while self._leave_out_unmet(folder, docroot):
            pass  # what is left out may be required in turn
        left_out = {package.project for package in code if package not in self.accepted}
        for package in self.packages:
            if package.language and package.project not in left_out:
                self._verify_package(package, folder, docroot, server)

    def _verify_package(self, package: Package, folder: Path, docroot: Path, server: str) -> None:
        try:
            is_accepted, line = review_package(package, folder / package.folder_name, docroot, self.selection, server)
        except PackageError as error:
            is_failure = not package.language or package.language in self.selection.add_language
            self._leave_out(package, f"{package} cannot be verified: {error}", is_failure)
            return
        if is_accepted:
            self.accepted[package] = line
        else:
            self._leave_out(package, line)

    def _leave_out_unmet(self, folder: Path, docroot: Path) -> bool:
        """Leave out one accepted package whose requirement is not met. Return False if there is none."""
        versions = {package.project: package.version for package in self.accepted}
        core_version = versions.get(CORE.project) or read_version(CORE, docroot) or ""
        site = PlannedSite(docroot / "wp-content", core_version, versions, self.withheld)
        for package in self.accepted:
            required_core = self.required_cores.get(package, "")
            if reason := site.describe_unmet_requirement(package, folder / package.folder_name, required_core):
                self._leave_out(package, f"{package} is left out, because {reason}", self.selection.adds(package))
                return True
        return False

    def _leave_out(self, package: Package, message: str, is_failure: bool = False) -> None:
        if is_failure and not self.selection.keep_going:
            raise ReleaseError(message)
        (self.failures if is_failure else self.notes).append(message)
        self.accepted.pop(package, None)
        self.withheld.add(package.project)
