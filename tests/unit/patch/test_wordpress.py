"""The update check and the choice of updates, with a real WordPress and the stand-in for wordpress.org."""

import json

import pytest

from tests.publishers import build_plugin, write_zip
from tests.unit.node import mariadb
from tests.unit.node.mariadb import server  # noqa: F401 (fixture)
from tests.unit.publisher import write_files
from webha.formats.errors import ReleaseError
from webha_node.site.updates.report import Notice
from webha_node.system.refusal import ChangeError

from .wordpress import Site, wordpress  # noqa: F401 (fixture)

pytestmark = [mariadb.PRESENT, pytest.mark.usefixtures("private_cache")]
NEEDS_NEW_CORE, NEEDS_SHOP = "Requires at least: 90.0\n", "Requires Plugins: shop\n"
TRANSLATION = "translation/plugin/forms/2.0/es_ES.zip"


@pytest.fixture
def site(wordpress, tmp_path, publisher):  # noqa: F811 (the fixture)
    return Site(wordpress, tmp_path / "site", publisher)


def build_theme(name, version, header=""):
    style = f"/*\nTheme Name: {name}\nAuthor: Example\nVersion: {version}\n{header}*/"
    return {f"{name}/style.css": style, f"{name}/index.php": "<?php"}


def offer_paid_plugin(site, name, package=""):
    site.install_plugin(name)
    offer = json.dumps({"new_version": "2.0", "package": package, "url": "https://vendor.example/"})
    change = f"$updates->response['{name}/{name}.php'] = json_decode('{offer}'); return $updates;"
    site.add_code(name, f"add_filter('pre_set_site_transient_update_plugins', function ($updates) {{ {change} }});")


def offer_translated_plugin(site):
    site.offer_plugin("forms")
    write_files(site.folder, {"wp-content/languages/es_ES.mo": ""})
    write_zip(site.publisher.folder / TRANSLATION, {"forms-es_ES.mo": "", "forms-es_ES.po": ""})


def test_core_plugins_themes_and_translations_are_updated(site):
    site.offer_core("90.0")
    offer_translated_plugin(site)
    write_files(site.folder / "wp-content/themes", build_theme("studio", "1.0"))
    site.publish("theme/studio", build_theme("studio", "2.0"))
    outcome = site.plan_patch()
    assert outcome.applied == ["wordpress 90.0", "forms 2.0", "studio 2.0", "forms 2.0 in es_ES"]
    assert (outcome.notes, outcome.failure) == ("", "")


def test_updates_are_found_although_cron_records_its_own_check_meanwhile(site):
    site.offer_plugin("forms")
    site.add_code(
        "cron",
        """add_action('set_site_transient_update_core', function () {
            $themes = array_map(fn ($theme) => $theme->get('Version'), wp_get_themes());
            foreach (['plugins' => array_map(fn ($plugin) => $plugin['Version'], get_plugins()), 'themes' => $themes]
                as $kind => $checked) {
                set_site_transient("update_$kind", (object) ['last_checked' => time(), 'checked' => $checked]);
            }
        });""",
    )
    assert site.plan_patch().applied == ["forms 2.0"]


def test_update_that_needs_a_newer_wordpress_is_reported(site):
    site.offer_plugin("forms", NEEDS_NEW_CORE)
    assert site.check().notices == (Notice("forms", "1.0", "2.0"),)
    outcome = site.plan_patch()
    assert (outcome.applied, outcome.notes) == ([], "forms 2.0 is left out, because it needs WordPress 90.0")


def test_update_that_needs_a_newer_wordpress_is_applied_with_it(site):
    site.offer_core("90.0")
    site.offer_plugin("forms", "Requires at least: 90.0.0\n", requires="90.0")
    assert site.plan_patch().applied == ["wordpress 90.0", "forms 2.0"]


@pytest.mark.parametrize("kind", ["plugin", "theme"])
@pytest.mark.parametrize("header", [NEEDS_NEW_CORE, "Requires PHP: 90.0\n"], ids=["wordpress", "php"])
def test_zip_file_that_needs_more_than_its_offer_says_is_left_out(site, kind, header):
    build = build_plugin if kind == "plugin" else build_theme
    write_files(site.folder / f"wp-content/{kind}s", build("studio", "1.0"))
    site.publish(f"{kind}/studio", build("studio", "2.0", header=header), requires=False, requires_php=False)
    site.offer_plugin("forms")
    outcome = site.plan_patch()
    assert (outcome.applied, "90.0" in outcome.notes) == (["forms 2.0"], True)


@pytest.mark.parametrize(
    "code",
    [
        "$required_php_version = '99.1';",
        "$required_mysql_version = '99.1';",
        "$required_php_extensions = array(\n\t'json',\n\t'x99.1',\n);",
    ],
    ids=["php", "database", "extension"],
)
def test_core_that_cannot_run_on_the_node_is_left_out(site, code):
    site.offer_core("90.0", code)
    outcome = site.plan_patch()
    assert (outcome.applied, "99.1" in outcome.notes) == ([], True)


@pytest.mark.parametrize("locale", ["en_US", "es_ES"])
def test_same_branch_installs_the_security_release_of_the_installed_branch(site, locale):
    site.add_code("locale", f"add_filter('locale', fn () => '{locale}');")
    site.offer_core("90.0")
    assert site.plan_patch(same_branch=True).applied == []
    site.offer_core(site.branch_release)
    outcome = site.plan_patch(same_branch=True)
    assert outcome.applied == [f"wordpress {site.branch_release}"]
    assert "wordpress 90.0 is left out" in outcome.notes
    assert site.plan_patch().applied == ["wordpress 90.0"]


def test_installed_branch_is_updated_if_the_newest_core_needs_a_newer_php(site):
    site.offer_core("90.0", php_version="90.0")
    site.offer_core(site.branch_release)
    assert site.plan_patch().applied == [f"wordpress {site.branch_release}"]


def test_update_with_disable_autoupdate_is_applied_only_by_name(site):
    site.offer_plugin("forms", disable_autoupdate=True)
    outcome = site.plan_patch()
    assert (outcome.applied, "--only forms" in outcome.notes) == ([], True)
    assert site.plan_patch(only="forms").applied == ["forms 2.0"]


def test_plugin_that_is_closed_for_a_security_issue_is_insecure(site):
    site.offer_plugin("forms", closed=True, reason="security-issue", reason_text="Security Issue")
    site.offer_plugin("retired", closed=True)
    site.offer_plugin("own", closed=True, reason="security-issue")
    site.install_plugin("own", "Update URI: false\n")
    site.install_plugin("unpublished")
    report = site.check()
    assert (report.notices, report.unknown) == ((Notice("forms", "1.0", "", is_insecure=True),), "")
    notes = site.plan_patch().notes
    assert ("closed forms (Security Issue)" in notes, "closed retired" in notes, "closed own" in notes) == (1, 1, 0)

    site.limit_requests("plugins/info/1.2")
    later = site.check()
    assert (later.notices, "429" in later.unknown) == (report.notices, True)


@pytest.mark.parametrize("path", [TRANSLATION, "plugin/forms.2.0.zip", "plugins/update-check/1.1"])
def test_request_that_gets_status_429_is_repeated(site, path):
    offer_translated_plugin(site)
    site.limit_requests(path, 2)
    assert site.plan_patch().applied == ["forms 2.0", "forms 2.0 in es_ES"]


def test_failed_translation_does_not_stop_the_updates(site):
    offer_translated_plugin(site)
    site.limit_requests(TRANSLATION)
    outcome = site.plan_patch()
    assert (outcome.applied, "Too Many Requests" in outcome.notes) == (["forms 2.0"], True)


def test_expired_licence_stops_the_run_only_if_the_plugin_is_accepted(site):
    site.offer_plugin("forms")
    offer_paid_plugin(site, "paid")
    outcome = site.plan_patch()
    assert (outcome.applied, "licence has expired" in outcome.notes, outcome.failure) == (["forms 2.0"], True, "")
    with pytest.raises(ChangeError, match="licence has expired"):
        site.plan_patch(accept="paid")


def fail_download(site, path, machine):
    """Make a download fail on the node, or only on the control machine."""
    site.limit_requests(path)
    if machine == "control":
        (site.publisher.folder / "mirror.zip").write_bytes((site.publisher.folder / path).read_bytes())
        change = f"['package' => str_replace('{path}', 'mirror.zip', $options['package'])] + $options"
        site.add_code("mirror", f"add_filter('upgrader_package_options', fn ($options) => {change});")


@pytest.mark.parametrize("machine", ["node", "control"])
def test_keep_going_applies_the_rest_except_what_requires_the_failed_plugin(site, machine):
    site.offer_plugin("addon", "Requires Plugins: payments\n")
    site.offer_plugin("payments", NEEDS_SHOP)
    site.offer_plugin("shop")
    site.offer_plugin("forms")
    fail_download(site, "plugin/shop.2.0.zip", machine)
    with pytest.raises((ChangeError, ReleaseError), match="Too Many Requests"):
        site.plan_patch()
    outcome = site.plan_patch(keep_going=True)
    assert (outcome.applied, "1 of the updates" in outcome.failure) == (["forms 2.0"], True)
    assert site.plan_patch(skip="shop").applied == ["addon 2.0", "forms 2.0", "payments 2.0"]


@pytest.mark.parametrize("machine", ["node", "control"])
def test_keep_going_leaves_out_what_needs_the_failed_core(site, machine):
    site.offer_core("90.0")
    offer_translated_plugin(site)
    site.offer_plugin("forms", requires="90.0")
    site.offer_plugin("shop")
    fail_download(site, "release/wordpress-90.0.zip", machine)
    outcome = site.plan_patch(keep_going=True)
    assert (outcome.applied, "1 of the updates" in outcome.failure) == (["shop 2.0"], True)


def test_update_that_requires_a_missing_plugin_names_it(site):
    site.offer_plugin("payments", NEEDS_SHOP)
    outcome = site.plan_patch()
    assert (outcome.applied, "add_plugin=shop" in outcome.notes) == ([], True)
    site.install_plugin("payments", NEEDS_SHOP)  # a paid edition in another folder may meet the requirement
    assert site.plan_patch().applied == ["payments 2.0"]


def test_child_theme_is_added_only_with_its_parent(site):
    site.publish("theme/child", build_theme("child", "2.0", "Template: studio\n"))
    site.publish("theme/studio", build_theme("studio", "2.0"))
    with pytest.raises(ReleaseError, match="add_theme=studio"):
        site.plan_patch(add_theme="child")
    assert site.plan_patch(add_theme="child,studio").applied == ["child 2.0", "studio 2.0"]


def test_added_plugin_that_needs_a_newer_php_is_refused(site):
    site.publish("plugin/forms", build_plugin("forms", "2.0"), requires_php="90.0")
    with pytest.raises(ChangeError, match=r"needs PHP 90\.0"):
        site.plan_patch(add_plugin="forms")
