"""Print the seconds that Chromium, with an empty cache, needs for a page and all its images.

Run it inside the lab's network, with the page's URL and the server's address as arguments.
"""

import sys
from statistics import median
from urllib.parse import urlsplit

from tests.lab.browser import Browser

_LOAD_ALL_IMAGES = """const images = [...document.images].filter(image => image.src.includes('listed-'));
images.forEach(image => image.loading = 'eager');
return Promise.all(images.map(image => image.decode())).then(() => performance.now() / 1000)"""


def main(url: str, address: str) -> None:
    seconds = []
    with Browser(f"MAP {urlsplit(url).hostname} {address}, MAP * ~NOTFOUND") as browser:
        for _ in range(4):
            browser.get("about:blank")
            browser.execute_cdp_cmd("Network.clearBrowserCache", {})
            browser.execute_cdp_cmd("Network.clearBrowserCookies", {})
            browser.get(url)
            seconds.append(browser.execute_script(_LOAD_ALL_IMAGES))
    print(round(median(seconds[1:]), 3))


if __name__ == "__main__":
    main(*sys.argv[1:])
