"""An editor, a visitor and a shopper use a site with real extensions, in Chromium.

Run it in the cluster's folder: ``script/lab run python -m tests.lab.journeys drupal|wordpress|dokuwiki``. Drupal
needs the standard profile and the module webform. WordPress needs the plugins WooCommerce and Contact Form 7.
"""

import os
import re
import secrets
import sys
import tempfile
from pathlib import Path
from typing import Any

from selenium.webdriver.support.wait import WebDriverWait

from lab.patience import scale_timeout
from tests.differential.catalogue import IMAGE
from tests.lab.browser import Browser, Drupal, WordPress

_CALL_WORDPRESS = """const [method, path, body] = arguments;
return fetch('/wp-admin/admin-ajax.php?action=rest-nonce').then(response => response.text())
  .then(nonce => fetch('/wp-json/' + path, {
    method, headers: {'X-WP-Nonce': nonce, 'Content-Type': 'application/json'}, body: body && JSON.stringify(body)}))
  .then(response => response.json())"""
_PUBLISH_WITH_BLOCK_EDITOR = """const [title, blocks] = arguments, editor = wp.data.dispatch('core/editor');
editor.editPost({title, status: 'publish'});
editor.resetEditorBlocks(blocks.map(([name, attributes]) => wp.blocks.createBlock(name, attributes)));
return editor.savePost().then(() => wp.data.select('core/editor').getCurrentPost().link)"""
_IMAGE_WIDTH = "return document.querySelector(`img[src*='${arguments[0]}']`)?.naturalWidth"


def wait_for(browser: Browser, script: str, *arguments: str) -> Any:
    return WebDriverWait(browser, scale_timeout(60)).until(lambda _: browser.execute_script(script, *arguments))


def wait_for_text(browser: Browser, text: str) -> None:
    wait_for(browser, "return document.body?.innerText.includes(arguments[0])", text)


def type_into(browser: Browser, fields: dict[str, str]) -> None:
    """Type into each field, given by its CSS selector, once it is there."""
    for selector, text in fields.items():
        wait_for(browser, "return document.querySelector(arguments[0])", selector).send_keys(text)


def click(browser: Browser, selector: str) -> None:
    element = wait_for(browser, "return document.querySelector(arguments[0] + ':not([disabled])')", selector)
    browser.execute_script("arguments[0].click()", element)


def check_assets(browser: Browser) -> None:
    """Check that the site delivered every style sheet, script and image that its pages asked for."""
    messages = [entry["message"] for entry in browser.get_log("browser")]
    failed = [text for text in messages if re.search("Refused to|responded with a status", text)]
    assert [text for text in failed if "favicon" not in text] == [], failed


def use_drupal(password: str, image: Path) -> None:
    with Drupal() as editor, Drupal() as visitor:
        editor.log_in("admin", password)
        editor.read_page("/node/add/article")
        type_into(editor, {"[name='title[0][value]']": image.stem, "[name='files[field_image_0]']": str(image)})
        type_into(editor, {"[name='field_image[0][alt]']": "An image"})
        click(editor, "#edit-submit")
        wait_for_text(editor, "has been created")
        visitor.get(editor.current_url)
        wait_for(visitor, _IMAGE_WIDTH, image.stem)
        print(f"published {editor.current_url} with an image")

        visitor.read_page("/form/contact")
        fields = {"name": "Visitor", "email": "visitor@example.org", "subject": image.stem, "message": "Hello"}
        type_into(visitor, {f"#edit-{name}": text for name, text in fields.items()})
        click(visitor, "#edit-actions-submit")
        wait_for_text(visitor, "Your message has been sent")
        assert image.stem in editor.read_page("/admin/structure/webform/manage/contact/results/submissions")
        print("submitted a form")
        check_assets(visitor)


def use_wordpress(password: str, image: Path) -> None:
    with WordPress() as editor, WordPress() as visitor:

        def call(method: str, path: str, body: object = None) -> Any:
            return editor.execute_script(_CALL_WORDPRESS, method, path, body)

        editor.log_in("admin", password)
        for _ in range(3):  # each new plugin may redirect once to its welcome page
            editor.read_page("/wp-admin/")
        editor.read_page("/wp-admin/media-new.php?browser-uploader")
        type_into(editor, {"#async-upload": str(image)})
        click(editor, "#html-upload")
        wait_for(editor, "return location.pathname.endsWith('/upload.php')")
        (media,) = call("GET", f"wp/v2/media?search={image.stem}")
        form = call("GET", "contact-form-7/v1/contact-forms")[0]
        without_mail = {"context": "save", "additional_settings": "skip_mail: on"}
        call("POST", f"contact-form-7/v1/contact-forms/{form['id']}", without_mail)
        editor.read_page("/wp-admin/post-new.php?post_type=page")
        wait_for(editor, "return window.wp?.data?.select('core/editor')?.__unstableIsEditorReady()")
        blocks = [
            ["core/image", {"url": media["source_url"]}],
            ["core/shortcode", {"text": f"[contact-form-7 id={form['id']}]"}],
        ]
        visitor.get(link := editor.execute_script(_PUBLISH_WITH_BLOCK_EDITOR, image.stem, blocks))
        wait_for(visitor, _IMAGE_WIDTH, image.stem)
        print(f"published {link} with an image")

        fields = {"name": "Visitor", "email": "visitor@example.org", "subject": "Hello"}
        type_into(visitor, {f"[name=your-{name}]": text for name, text in fields.items()})
        click(visitor, ".wpcf7-submit")
        wait_for_text(visitor, "It has been sent")
        print("submitted a form")

        call("POST", "wc-admin/options", {"woocommerce_coming_soon": "no"})
        call("PUT", "wc/v3/payment_gateways/cheque", {"enabled": True})
        product = call("POST", "wc/v3/products", {"name": image.stem, "regular_price": "5", "virtual": True})
        check_out(visitor, product["permalink"])
        order = call("GET", f"wc/v3/orders?product={product['id']}")[0]
        assert (order["status"], order["total"]) == ("on-hold", "5.00"), order
        print(f"checked out order {order['id']}")
        check_assets(visitor)


def check_out(shopper: Browser, product_url: str) -> None:
    shopper.get(product_url)
    click(shopper, ".single_add_to_cart_button")
    wait_for(shopper, "return document.cookie.includes('woocommerce_items_in_cart')")
    shopper.read_page("/checkout/")
    address = {
        "first_name": "A",
        "last_name": "Shopper",
        "address_1": "1 Main St",
        "city": "Davis",
        "postcode": "95616",
    }
    type_into(shopper, {"#email": "shopper@example.org"} | {f"#billing-{name}": text for name, text in address.items()})
    shopper.execute_script("document.activeElement.blur()")  # leaving the field validates it
    click(shopper, ".wc-block-components-checkout-place-order-button")
    wait_for(shopper, "return location.pathname.includes('order-received')")


def use_dokuwiki(password: str, image: Path) -> None:
    with Browser() as editor, Browser() as visitor:
        editor.submit_form("/doku.php?do=login", {"u": "admin", "p": password}, "#dw__login [type=submit]")
        editor.read_page("/lib/exe/mediamanager.php")
        type_into(editor, {".qq-upload-button input": str(image)})
        click(editor, "#mediamanager__upload_button")
        wait_for(editor, "return document.querySelector('.qq-upload-success')")
        text = f"Año {{{{:{image.name}?10}}}}"
        editor.submit_form(f"/doku.php?id={image.stem}&do=edit", {"wikitext": text}, "#edbtn__save")
        assert "Año" in visitor.read_page(f"/{image.stem}")
        wait_for(visitor, _IMAGE_WIDTH, image.stem)
        print(f"published {visitor.current_url} with an image")
        check_assets(visitor)


if __name__ == "__main__":
    os.environ["no_proxy"] = "*"
    with tempfile.TemporaryDirectory() as folder:
        image_path = Path(folder, f"image{secrets.token_hex(4)}.png")
        image_path.write_bytes(IMAGE)
        admin_password = Path("secrets/drupal_admin_password").read_text().strip()
        journeys = {"drupal": use_drupal, "wordpress": use_wordpress, "dokuwiki": use_dokuwiki}
        journeys[sys.argv[1]](admin_password, image_path)
