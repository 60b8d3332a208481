"""An update that breaks a page is undone without losing a visitor's write."""

import pytest

from webha_node.site import change, layout, page_checks
from webha_node.site.application import UpdateCommands
from webha_node.web.front_page import Page

from .test_change import assert_release_is_active, create_volume_with_new_release
from .volume import NEW, OLD, FakeSite

WORKING = Page(200)


class Shop(FakeSite):
    """A site whose new code adds a column when it loads. ``pages`` has the checkout page of each release."""

    def __init__(self, root, pages):
        super().__init__(root, updates=0)
        self.pages, self.schema = pages, {"orders\tid"}

    def fetch_page(self, _path, **_options):
        self.step("request")
        if (release := layout.get_current_release(self.root)) == NEW:
            self.schema.add("orders\ttotal")
        return self.pages[release]

    def read_schema(self):
        return set(self.schema)


@pytest.fixture
def root(tmp_path, monkeypatch):
    monkeypatch.setattr(page_checks, "PAUSE_SECONDS", 0)
    return create_volume_with_new_release(tmp_path)


def update_shop(shop, notes):
    return change.change_release(shop, NEW, OLD, notes.append, commands=UpdateCommands(check_paths=["/checkout/"]))


@pytest.mark.parametrize("page", [Page(500), Page(404), Page(503), Page(302), Page(0), Page(200, is_aborted=True)])
def test_broken_page_reverts_only_the_code_and_reports_the_schema_and_the_dump(root, page):
    shop = Shop(root, {OLD: WORKING, NEW: page})
    reason = update_shop(shop, []).why
    assert_release_is_active(root, OLD)
    assert shop.rows == shop.acknowledged > 0
    assert all(words in reason for words in ("/checkout/", "The pages work again", "changes to orders"))
    assert (root / reason.split()[-1]).is_file()


def test_page_that_failed_before_is_reported_and_does_not_undo_the_update(root):
    notes = []
    assert not update_shop(Shop(root, {OLD: Page(404), NEW: Page(404)}), notes).why
    assert "failed before the update: /checkout/ answers 404" in notes[0]


@pytest.mark.parametrize("usual", [Page(302), Page(200, is_aborted=True)])
@pytest.mark.parametrize("breaks", [False, True])
def test_page_that_always_redirects_or_has_no_closing_tag_is_judged_by_its_status(root, usual, breaks):
    assert bool(update_shop(Shop(root, {OLD: usual, NEW: Page(500) if breaks else usual}), []).why) == breaks
