"""The page whose views are measured, and the uploads from which its images are drawn."""

import html
import random
import re
from dataclasses import dataclass
from pathlib import Path
from posixpath import dirname
from shlex import quote

from lab.layout import LabError
from tests.faults.cluster_folder import HostedSite
from tests.faults.site_client import SiteClient
from tests.lab.nodes import on
from webha_node.site.webroot import get_document_root

IMAGES_PER_VIEW, UPLOAD_COUNT = 30, 2000
# 5 to 500 KB, evenly spread on a logarithmic scale. The mean is 107 KB.
UPLOAD_SIZES = [round(5000 * 100 ** (number / (UPLOAD_COUNT - 1))) for number in range(UPLOAD_COUNT)]


@dataclass(frozen=True)
class Page:
    """The URL paths of a page, of its styles and scripts, and of its own images."""

    path: str
    assets: list[str]
    images: list[str]

    @property
    def image_folder(self) -> str:
        return dirname(self.images[0])

    def draw_view(self, generator: random.Random) -> list[str]:
        """Return the requests of one view, with random uploads in place of the page's own images."""
        return [self.path, *self.assets, *generator.sample(list_uploads(self.image_folder), IMAGES_PER_VIEW)]


def list_uploads(folder: str) -> list[str]:
    return [f"{folder}/drawn-{size}.jpg" for size in UPLOAD_SIZES]


def create_listing(node: str, site: HostedSite) -> str:
    """Create the catalogue or the listing, and return its path."""
    code, output = Path(__file__).with_name("listing.php").read_text(), ""
    php = f"runuser -u $(stat -c %U {site.uploads}/) -- php -- {get_document_root(site.root)} {site.host}"
    for _ in range(2):  # the first run may only activate WooCommerce
        output = on(node, f"printf %s {quote(code)} | {php}", timeout=900)
        if output.startswith("/"):
            return output
    raise LabError(f"cannot create the listing of {site.name}: {output}")


def create_uploads(node: str, folder: str) -> None:
    """Write the uploads that are missing. They stay for the next run."""
    write = "[ -s drawn-@.jpg ] || dd if=/dev/urandom of=drawn-@.jpg bs=@ count=1 status=none"
    sizes = " ".join(map(str, UPLOAD_SIZES))
    script = f"printf '%s\\n' {sizes} | xargs -P 4 -I @ sh -c '{write}' && touch drawn-all"
    on(node, f"mkdir -p {folder} && cd {folder} && {{ [ -e drawn-all ] || {{ {script}; }}; }}", timeout=1800)


def read_page(client: SiteClient, path: str) -> Page:
    """Find the page's parts, and request each once, so that the application generates it."""
    text = client.request(path[1:])

    def find_paths(tag: str) -> list[str]:
        pattern = rf"""<{tag}[^>]*? (?:src|href)=["'](?:https://{re.escape(client.site.host)})?(/\w[^"']*)"""
        return list(dict.fromkeys(map(html.unescape, re.findall(pattern, text))))

    images = [url for url in find_paths("img") if "listed-" in url]
    page = Page(path, find_paths(r"(?:script|link(?=[^>]*(?:stylesheet|modulepreload)))"), images)
    if len(images) != IMAGES_PER_VIEW:
        raise LabError(f"{path} at {client.address} has {len(images)} images, expected {IMAGES_PER_VIEW}: {text[:300]}")
    parts = [f"https://{client.site.host}{url}" for url in (*page.assets, *images)]
    client.request(path[1:], *(word for url in parts for word in ("-o", "/dev/null", url)))
    return page
