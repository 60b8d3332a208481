"""The answers of api.wordpress.org, for the zip files in a folder.

The fields are those of recorded answers, and those that wp-includes/update.php and wp-cli read. Requirements come from
a package's header. A file such as plugin/NAME.json adds or overrides fields, such as disable_autoupdate, or closed and
reason. An empty file insecure/VERSION marks a version of the core.
"""

import json
import re
import zipfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Fields = dict[str, Any]
_UPDATED = "2026-01-01 00:00:00"


def parse_version(text: str) -> list[int]:
    return list(map(int, re.findall(r"\d+", text)))


@dataclass(frozen=True)
class WordPressApi:
    folder: Path
    url: str
    user_agent: str  # WordPress/VERSION; URL

    def answer(self, route: list[str], fields: dict[str, str]) -> Fields | None:
        """Return the answer, or None if the route is not part of the API. An answer with "error" has status 404."""
        match route:
            case ["core", "version-check"]:
                offers = self._list_core_offers(fields["version"], fields.get("locale", "en_US"))
                return {"offers": offers, "translations": []}
            case ["core", "stable-check"]:
                versions = self._list_versions("release/wordpress-")
                states = {"1.0": "insecure"} | dict.fromkeys(versions, "outdated")
                states |= dict.fromkeys(versions[:1], "latest")
                return states | {path.name: "insecure" for path in self.folder.glob("insecure/*")}
            case [kinds, "update-check"]:
                return self._check_updates(kinds[:-1], fields)
            case [kinds, "info"]:
                return self._search(kinds[:-1], fields) or self._describe_project(kinds[:-1], fields["request[slug]"])
            case ["translations", kinds]:
                project = "core" if kinds == "core" else f"{kinds[:-1]}/{fields['slug']}"
                return {"translations": self._list_translations(project, fields["version"])}
        return None

    def _list_versions(self, prefix: str) -> list[str]:
        """Return the published versions, newest first."""
        versions = [path.stem.removeprefix(Path(prefix).name) for path in self.folder.glob(f"{prefix}[0-9]*.zip")]
        return sorted(versions, key=parse_version, reverse=True)

    def _list_core_offers(self, installed: str, locale: str) -> list[Fields]:
        """Offer the newest version for the dashboard, and the newest of each branch for automatic updates."""
        versions = self._list_versions("release/wordpress-")
        newer = [version for version in versions if parse_version(version) > parse_version(installed)]
        if not newer:
            return [self._describe_core("latest", installed, locale)]
        branches = {tuple(parse_version(version)[:2]): version for version in reversed(newer)}
        return [
            *(self._describe_core("upgrade", newer[0], name) for name in dict.fromkeys((locale, "en_US"))),
            *(self._describe_core("autoupdate", version, locale) for version in reversed(branches.values())),
        ]

    def _describe_core(self, response: str, version: str, locale: str) -> Fields:
        url = f"{self.url}/release/{'' if locale == 'en_US' else f'{locale}/'}wordpress-{version}.zip"
        packages = {"full": url} | dict.fromkeys(("no_content", "new_bundled", "partial", "rollback"), False)
        offer = {"response": response, "download": url, "locale": locale, "packages": packages}
        offer |= {"current": version, "version": version, "php_version": "7.4", "mysql_version": "5.5.5"}
        return offer | {"new_bundled": "6.7", "partial_version": False} | self._read_fields(f"release/{version}")

    def _read_fields(self, project: str) -> Fields:
        path = self.folder / f"{project}.json"
        return json.loads(path.read_text()) if path.exists() else {}

    def _describe_project(self, kind: str, slug: str) -> Fields:
        overrides = self._read_fields(f"{kind}/{slug}")
        if overrides.get("closed"):
            closure = {"error": "closed", "name": slug, "slug": slug, "closed_date": _UPDATED[:10]}
            return closure | {"reason": False, "reason_text": False} | overrides
        versions = self._list_versions(f"{kind}/{slug}.")
        if not versions:
            return {"error": "Plugin not found." if kind == "plugin" else "Theme not found"}
        path = f"{kind}/{slug}.{versions[0]}.zip"
        with zipfile.ZipFile(self.folder / path) as archive:
            names = [name for name in archive.namelist() if re.fullmatch(r"[^/]+/([^/]+\.php|style\.css)", name)]
            text = "\n".join(archive.read(name)[:8192].decode(errors="replace") for name in names)
        header = dict(re.findall(r"Requires (at least|PHP|Plugins): *(.*\S)", text))
        project: Fields = {"name": slug, "slug": slug, "version": versions[0], "download_link": f"{self.url}/{path}"}
        project |= {"requires": header.get("at least", False), "requires_php": header.get("PHP", False)}
        if kind == "plugin":
            project["requires_plugins"] = re.findall(r"[\w-]+", header.get("Plugins", ""))
        return project | overrides

    def _search(self, kind: str, fields: dict[str, str]) -> Fields | None:
        """Answer the dashboard's requests for its lists of plugins, themes and tags. Return None for other requests."""
        if "request[slug]" in fields:
            return None
        names = sorted({path.name.partition(".")[0] for path in self.folder.glob(f"{kind}/*.zip")})
        details = dict.fromkeys(("rating", "num_ratings", "active_installs", "downloaded"), 0)
        details |= {"last_updated": _UPDATED, "tested": "99", "icons": {"default": ""}, "short_description": ""}
        details |= {"author": {"display_name": "Example"} if kind == "theme" else "Example", "description": ""}
        details |= {"preview_url": self.url, "screenshot_url": ""}
        found = [
            details | self._describe_project(kind, name) for name in names if fields.get("request[search]", "") in name
        ]
        is_search = fields["action"] == f"query_{kind}s"
        tag = {"name": "tag", "slug": "tag", "count": 1}
        return (
            {"info": {"page": 1, "pages": 1, "results": len(found)}, f"{kind}s": found} if is_search else {"tag": tag}
        )

    def _check_updates(self, kind: str, fields: dict[str, str]) -> Fields:
        """List a plugin that needs a newer WordPress under no_update (wp-cli/extension-command, issue 428)."""
        updates, others, translations = {}, {}, []
        running = parse_version(self.user_agent.partition(";")[0])
        installed_translations = json.loads(fields["translations"]) or {}
        for key, installed in (json.loads(fields[f"{kind}s"])[f"{kind}s"] or {}).items():
            slug = key.partition("/")[0]
            offer = self._describe_project(kind, slug)
            if "error" in offer or installed.get("UpdateURI"):
                continue
            del offer["name"]
            offer |= {kind: key, "url": f"https://wordpress.org/{kind}s/{slug}/"}
            offer |= {"new_version": offer.pop("version"), "package": offer.pop("download_link")}
            if kind == "plugin":
                offer["id"] = f"w.org/plugins/{slug}"
            is_newer = parse_version(offer["new_version"]) > parse_version(installed["Version"])
            is_withheld = kind == "plugin" and parse_version(offer["requires"] or "") > running
            (updates if is_newer and not is_withheld else others)[key] = offer
            translations += [
                translation | {"type": kind, "slug": slug, "autoupdate": True}
                for translation in self._list_translations(f"{kind}/{slug}", installed["Version"])
                if translation["language"] in json.loads(fields["locale"])
                and translation["language"] not in installed_translations.get(slug, {})
            ]
        return {f"{kind}s": updates or [], "no_update": others or [], "translations": translations}  # as PHP encodes

    def _list_translations(self, project: str, version: str) -> list[Fields]:
        return [
            dict.fromkeys(("language", "english_name", "native_name"), path.stem)
            | {"version": version, "updated": _UPDATED, "iso": {"1": path.stem[:2]}}
            | {"package": f"{self.url}/{path.relative_to(self.folder)}"}
            for path in self.folder.glob(f"translation/{project}/{version}/*.zip")
        ]
