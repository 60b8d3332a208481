"""The site's code from a real git repository."""

import os
import subprocess
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from webha.formats.errors import ReleaseError
from webha.settings.conflicts import find_setting_conflicts
from webha.settings.schema import Settings, find_invalid_value_problems
from webha.site import deploy_plan
from webha.site.source.archive import GitOrigin, Release
from webha.site.source.git import Checkout
from webha.site.source.requested import resolve_release


class Repository:
    def __init__(self, path: Path, object_format: str = "sha1") -> None:
        self.path = path
        path.mkdir()
        self.git("init", "-b", "main", f"--object-format={object_format}")

    def git(self, *arguments: str) -> str:
        command = ["git", "-C", self.path, "-c", "user.name=test", "-c", "user.email=test@example.org", *arguments]
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()

    def commit(self, text: str) -> str:
        (self.path / "index.php").write_text(text)
        self.git("add", "-A")
        self.git("commit", "-m", text)
        return self.git("rev-parse", "HEAD")


@pytest.fixture
def repository(tmp_path):
    return Repository(tmp_path / "site")


@pytest.fixture
def checkout(repository, tmp_path):
    return Checkout(repository.path.as_uri(), tmp_path / "cache")


def test_git_source_resolves_the_default_branch_other_branches_tags_and_commits(repository, checkout):
    first = repository.commit("first")
    repository.git("tag", "-a", "v1", "-m", "v1")
    repository.git("branch", "feature/old")
    second = repository.commit("second")
    expected = {None: second, "main": second, "v1": first, "feature/old": first, first[:8]: first, first: first}
    assert {reference: checkout.fetch(reference, None).commit for reference in expected} == expected


def test_git_source_follows_a_rewritten_branch_and_forgets_a_deleted_one(repository, checkout):
    first = repository.commit("first")
    repository.commit("second")
    repository.git("branch", "gone")
    checkout.fetch("gone", None)
    repository.git("reset", "--hard", first)
    repository.git("branch", "-D", "gone")
    assert checkout.fetch(None, None).commit == first
    with pytest.raises(ReleaseError, match=r"has no branch, tag or commit gone: .*site_ref"):
        checkout.fetch("gone", None)


def test_git_reference_that_names_a_branch_and_a_different_tag_is_refused(repository, checkout):
    repository.commit("first")
    repository.git("tag", "main")
    repository.commit("second")
    with pytest.raises(ReleaseError, match="both a branch and a tag"):
        checkout.fetch("main", None)


def test_site_build_starts_from_a_clean_checkout_and_sees_no_webha_variable(repository, checkout, monkeypatch):
    (repository.path / ".gitignore").write_text("vendor\n")
    repository.commit("first")
    checkout.build(checkout.fetch(None, "mkdir vendor; echo changed > index.php"))
    monkeypatch.setenv("WEBHA_DRUPAL_DB_PASSWORD", "secret")
    monkeypatch.setenv("COMPOSER_AUTH", "token")
    folder = checkout.build(checkout.fetch(None, "env > environment"))
    assert ((folder / "index.php").read_text(), (folder / "vendor").exists()) == ("first", False)
    assert "WEBHA_" not in (folder / "environment").read_text()
    assert "COMPOSER_AUTH=token" in (folder / "environment").read_text()


def test_failing_site_build_is_reported_with_its_exit_status_and_output(repository, checkout, capfd):
    repository.commit("first")
    with pytest.raises(ReleaseError, match=r"site_build failed with status 7 .* so the site is unchanged"):
        checkout.build(checkout.fetch(None, "echo no network; exit 7"))
    assert "no network" in capfd.readouterr().err


def test_git_submodules_are_checked_out_with_the_site(repository, checkout, tmp_path, monkeypatch):
    for name, value in {"COUNT": "1", "KEY_0": "protocol.file.allow", "VALUE_0": "always"}.items():
        monkeypatch.setenv(f"GIT_CONFIG_{name}", value)
    Repository(tmp_path / "theme").commit("theme")
    repository.git("submodule", "add", "../theme", "theme")
    repository.commit("first")
    assert (checkout.build(checkout.fetch(None, None)) / "theme/index.php").read_text() == "theme"


def test_folder_committed_with_its_own_git_directory_is_refused_instead_of_deployed_empty(repository, checkout):
    Repository(repository.path / "plugin").commit("plugin")
    repository.commit("first")
    with pytest.raises(ReleaseError, match="git rm --cached"):
        checkout.build(checkout.fetch(None, None))


def test_deploy_started_from_a_git_hook_does_not_touch_the_hooks_repository(repository, checkout, monkeypatch):
    repository.commit("first")
    monkeypatch.setenv("GIT_DIR", str(repository.path / ".git"))
    checkout.build(checkout.fetch(None, None))
    assert repository.git("symbolic-ref", "HEAD") == "refs/heads/main"


def test_missing_git_repository_is_reported_with_the_settings_to_check(tmp_path):
    with pytest.raises(ReleaseError, match=r"git ls-remote failed for .*none\.git .*: check site_source"):
        Checkout(str(tmp_path / "none.git"), tmp_path).fetch(None, None)


def test_access_token_in_the_git_urls_user_name_is_not_recorded(tmp_path):
    assert Checkout("https://token@git.example.org/a.git", tmp_path).shown_url == "https://git.example.org/a.git"


def test_site_release_from_git_is_renamed_only_by_another_commit_or_build_command():
    def name_release(archive="a", url="u", commit="a" * 40, build=""):
        return resolve_release(Release(archive, None, origin=GitOrigin(url, commit, build))).name

    assert name_release().startswith("git-aaaaaaaaaa-")
    assert name_release() == name_release(archive="b", url="v")
    assert len({name_release(), name_release(commit="a" * 39 + "b"), name_release(build="make")}) == 3


@pytest.mark.parametrize(
    ("source", "reference", "is_git"),
    [
        ("git@example.org:team/site", None, True),
        ("ssh://example.org/site", None, True),
        ("https://example.org/site.git", None, True),
        ("https://example.org/site", "main", True),
        ("https://example.org/site.tar.gz", None, False),
        ("/srv/site", None, False),
        ("backup@2026.tar.gz", None, False),
    ],
)
def test_site_source_is_a_git_repository_only_by_its_form_or_with_a_reference(source, reference, is_git):
    assert Settings({"site_source": source, "site_ref": reference}).site.is_from_git is is_git


@pytest.mark.parametrize(
    ("data", "message"),
    [
        ({"site_source": "--upload-pack=touch /tmp/x.git"}, "site_source starts with -"),
        ({"site_source": "https://deploy:hunter2@example.org/site.git"}, "contains a password"),
        ({"site_source": "https://deploy:hunter2@example.org/a\n.git"}, "not shown here"),
        ({"site_source": "https://deploy:hunter2/x@example.org/site.git"}, "contains a password"),
        ({"site_source": "a.git", "site_ref": "--all"}, "the name of a branch or tag"),
        ({"site_source": "a.git", "site_ref": "a..b"}, "the name of a branch or tag"),
        ({"site_ref": "main"}, "site_ref is set, but site_source is None"),
        ({"site_after_commands": ["drush 'cr"]}, "balanced quotes"),
        ({"site_after_commands": "drush cr"}, "a list"),
        ({"site_after_commands": ["wp cache flush"]}, "runs wp, but app is 'drupal'"),
        ({"app": "php", "site_database_commands": ["php migrate.php"]}, "cannot be closed"),
    ],
)
def test_invalid_git_source_or_update_command_is_refused_without_showing_a_password(data, message):
    (problem,) = find_invalid_value_problems(data) or find_setting_conflicts(Settings(data))
    assert message in problem
    assert "hunter2" not in problem


def test_shallow_source_repository_gives_its_newest_commit(repository, tmp_path):
    shallow = tmp_path / "shallow"
    repository.commit("first")
    repository.commit("second")
    repository.git("clone", "--depth=1", repository.path.as_uri(), str(shallow))
    checkout = Checkout(shallow.as_uri(), tmp_path / "cache")
    assert checkout.fetch("main", None).commit == repository.git("rev-parse", "HEAD")


def test_commit_that_is_on_no_branch_is_fetched_by_its_full_id(repository, checkout):
    first = repository.commit("first")
    merge_request = repository.commit("second")
    repository.git("update-ref", "refs/merge-requests/1/head", merge_request)
    repository.git("reset", "--hard", first)
    assert checkout.fetch(merge_request, None).commit == merge_request
    with pytest.raises(ReleaseError, match="has no branch, tag or commit"):
        checkout.fetch("1" * 40, None)


def test_git_lfs_pointer_is_refused_instead_of_being_deployed(repository, checkout, monkeypatch):
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", "/dev/null")  # no git-lfs
    monkeypatch.setenv("GIT_CONFIG_NOSYSTEM", "1")
    (repository.path / ".gitattributes").write_text("*.png filter=lfs -text\n")
    (repository.path / "logo.png").write_text("version https://git-lfs.github.com/spec/v1\noid sha256:0\nsize 1\n")
    repository.commit("first")
    with pytest.raises(ReleaseError, match=r"logo\.png is stored in Git LFS.*git lfs install"):
        checkout.build(checkout.fetch(None, None))
    assert (checkout.build(checkout.fetch(None, "echo image > logo.png")) / "logo.png").read_text() == "image\n"


def test_git_lfs_pointer_in_a_submodule_is_refused(repository, checkout, tmp_path, monkeypatch):
    (tmp_path / "gitconfig").write_text('[protocol "file"]\nallow = always\n')
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", str(tmp_path / "gitconfig"))  # no git-lfs
    monkeypatch.setenv("GIT_CONFIG_NOSYSTEM", "1")
    theme = Repository(tmp_path / "theme")
    (theme.path / ".gitattributes").write_text("*.png filter=lfs -text\n")
    (theme.path / "logo.png").write_text("version https://git-lfs.github.com/spec/v1\noid sha256:0\nsize 1\n")
    theme.commit("theme")
    repository.git("submodule", "add", theme.path.as_uri(), "themes/my own")
    repository.commit("first")
    with pytest.raises(ReleaseError, match=r"^themes/my own/logo\.png is stored in Git LFS"):
        checkout.build(checkout.fetch(None, None))


def test_checked_out_files_depend_neither_on_an_earlier_checkout_nor_on_the_users_line_endings(
    repository, checkout, tmp_path, monkeypatch
):
    (tmp_path / "gitconfig").write_text("[core]\neol = crlf\n")
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", str(tmp_path / "gitconfig"))
    for attributes, expected in (("* text eol=crlf", b"line\r\n"), ("* text=auto", b"line\n")):
        (repository.path / ".gitattributes").write_text(attributes)
        repository.commit("line\n")
        assert (checkout.build(checkout.fetch(None, None)) / "index.php").read_bytes() == expected
        os.utime(checkout.path / ".git/index", (2**31, 2**31))  # git rereads files that are as new as its index


def test_git_repository_with_sha256_commits_is_fetched_and_built_repeatedly(tmp_path):
    repository = Repository(tmp_path / "site", "sha256")
    checkout = Checkout(repository.path.as_uri(), tmp_path / "cache")
    for text in ("first", "second"):
        commit = repository.commit(text)
        origin = checkout.fetch(None, None)
        assert origin.commit == commit
        assert (checkout.build(origin) / "index.php").read_text() == text


def test_update_is_refused_only_if_its_commit_is_an_ancestor_of_the_running_one(repository, tmp_path, monkeypatch):
    first, second = repository.commit("<?php // 1"), repository.commit("<?php // 2")
    repository.git("checkout", "-b", "other", first)
    sibling = repository.commit("<?php // 3")
    monkeypatch.setattr(deploy_plan, "CACHE_DIR", tmp_path / "cache")

    def is_refused(commit, running):
        data = Settings({"app": "php", "site_source": repository.path.as_uri(), "site_ref": commit})
        stored = resolve_release(Release("", None, data.site.app, GitOrigin("", commit, ""))).name
        volume = SimpleNamespace(running=f"git-{running[:10]}-0a1b2c3d-local", placed=[stored])
        with patch.object(deploy_plan, "refuse_run") as refusal:
            deploy_plan._build_git_release(data, volume)
        return refusal.called

    assert is_refused(first, second)
    assert not any(
        [
            is_refused(second, first),
            is_refused(second, second),
            is_refused(sibling, second),
            is_refused(first, "0" * 40),
        ]
    )


@pytest.mark.parametrize(
    "reference",
    ["origin/main", "refs/heads/main", "remotes/origin/main", "tags/v1", "refs/tags/v1", "diseño", "fix-#7"],
)
def test_reference_may_be_written_as_git_prints_it(repository, checkout, reference):
    commit = repository.commit("first")
    for arguments in (("tag", "v1"), ("branch", "diseño"), ("branch", "fix-#7")):
        repository.git(*arguments)
    assert not find_invalid_value_problems({"site_ref": reference}, {})
    assert checkout.fetch(reference, None).commit == commit


def test_https_url_is_a_repository_unless_it_has_a_checksum_or_names_an_archive():
    url = "https://git.example.org/team/site"
    assert Settings({"site_source": url}).site.is_from_git
    assert not Settings({"site_source": f"{url}.ZIP"}).site.is_from_git
    assert not Settings({"site_source": url, "site_checksum": "sha256:" + "0" * 64}).site.is_from_git
