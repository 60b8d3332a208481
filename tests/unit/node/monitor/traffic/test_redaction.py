"""A report shows no values, secrets or control characters."""

import random

import pytest

from webha_node.monitor.traffic import php_logs
from webha_node.monitor.traffic.redaction import name_agent, redact_message, redact_query, redact_url


@pytest.mark.parametrize(
    ("target", "shown"),
    [
        ("/product/blue-shirt-2024/", "/product/blue-shirt-2024/"),
        ("/categor%C3%ADa/ni%C3%B1os/", "/categoría/niños/"),
        ("/user/reset/12/1799430000/Xy-aBcD_eFgHiJk", "/user/reset/*"),
        ("/cron/kQz_vWx-RtYuIoPaSdFgHjKlZxCvBnM", "/cron/*"),
        ("/invoice/3f2b8c1e-aaaa-4bbb-8ccc-0123456789ab/pdf", "/invoice/*"),
        ("/unsubscribe/ana%40example.org", "/unsubscribe/*"),
        ("/checkout/order-received/512/?key=wc_order_AbC123", "/checkout/order-received/*?key=*"),
        ("/wp-login.php?action=rp&key=hunter&login=ana", "/wp-login.php?action=rp&key=*&login=*"),
        ("/?5f4dcc3b5aa765d61d8327deb882cf99", "/"),
        ("/?wc-api=5f4dcc3b5aa765d6", "/?wc-api=*"),
        ("/page;jsessionid=abc", "/*"),
        ("https://ana:hunter@example.org/shop/", "/shop/"),
        ("/%1b[2j%0a%09%e2%80%ae", "/\\x1b[2j\\n\\t\\u202e"),
    ],
)
def test_url_keeps_its_words_but_no_token_or_value(target, shown):
    assert redact_url(target) == shown


@pytest.mark.parametrize(
    ("sql", "shown"),
    [
        (
            "SELECT * FROM wp_users WHERE mail = 'ana@example.org' AND id > 17",
            "SELECT * FROM wp_users WHERE mail = ? AND id > ?",
        ),
        (
            r"""SELECT 1 FROM t2 WHERE a = 'it''s \' x' OR b = "hunter" OR c = 0xDEAD""",
            "SELECT ? FROM t2 WHERE a = ? OR b = ? OR c = ?",
        ),
        (
            'SELECT "n"."nid" FROM "node" "n" WHERE "title" LIKE \'%"a"%\'',
            "SELECT n.nid FROM node n WHERE title LIKE ?",
        ),
        ("INSERT INTO t VALUES (1, 'a'), (2, 'b') /* for ana */ -- hunter", "INSERT INTO t VALUES (?)"),
        (
            "DELETE FROM t\n  WHERE id IN (1,2,3) # it's ana's\n AND a = 'hunter'",
            "DELETE FROM t WHERE id IN (?) AND a = ?",
        ),
        ("UPDATE t SET a = '" + "hunter " * 2000 + "'", "UPDATE t SET a = ?"),
    ],
    ids=range(6),
)
def test_query_loses_its_values_and_comments(sql, shown):
    assert redact_query(sql) == shown


@pytest.mark.parametrize(
    ("message", "shown"),
    [
        ('Error: Class "Shop\\Cart" not found', "Error: Class Shop\\Cart not found"),
        ("Error: Call to undefined function get_price()", "Error: Call to undefined function get_price()"),
        ("Access denied for 'ana' with \"hunter\"", "Access denied for ? with ?"),
        ("cURL error for https://api.example.org/?key=hunter", "cURL error for https://?"),
        ("PDOException: SQLSTATE[23000]: Duplicate entry hunter", "PDOException: SQLSTATE[?]?"),
        ("Bad key sk_live_4eC39HqLyjWD for ana@example.org", "Bad key sk_live_* for *"),
    ],
)
def test_error_message_loses_the_values_that_it_quotes(message, shown):
    assert redact_message(message) == shown


@pytest.mark.parametrize(
    ("header", "name"),
    [
        ("Mozilla/5.0 (compatible; AhrefsBot/7.0; +http://ahrefs.com/robot/)", "AhrefsBot"),
        (
            "Mozilla/5.0 AppleWebKit/537.36 (KHTML, like Gecko; compatible; ChatGPT-User/1.0; +https://x.test/bot)",
            "ChatGPT-User",
        ),
        ("Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 Chrome/140.0.0.0 Mobile Safari/537.36", "a browser"),
        ("python-requests/2.32", "python-requests"),
    ],
)
def test_user_agent_is_reduced_to_the_name_of_the_program(header, name):
    assert name_agent(header) == name


@pytest.mark.parametrize(
    ("path", "component"),
    [
        ("/r/wp-content/plugins/jetpack/modules/stats/x.php", "plugin jetpack"),
        ("/r/wp-content/plugins/stripe/vendor/guzzle/x.php", "plugin stripe"),
        ("/r/web/app/mu-plugins/prices.php", "mu-plugin prices"),
        ("/r/web/modules/contrib/webform/modules/ui/x.php", "module webform"),
        ("/r/web/themes/custom/shop/shop.theme", "theme shop"),
        ("/r/web/core/modules/views/src/x.php", php_logs.CORE),
        ("/r/vendor/acme/modules/x/y.php", php_logs.CORE),
    ],
)
def test_file_is_attributed_to_its_plugin_module_or_theme(path, component):
    assert php_logs.name_component(path) == component


def test_any_text_becomes_short_and_printable():
    generator = random.Random(1)  # noqa: S311 (repeatable on purpose)
    pieces = [*"/?&=%'\"\\#@ \t\n\x1b\u202eaZ9", "%0a", "/*", "://", "bot"]
    for _ in range(2000):
        text = "".join(generator.choices(pieces, k=generator.randrange(60)))
        for redact in (redact_url, redact_query, redact_message, name_agent):
            assert redact(text).isprintable()
