"""The .htaccess files in a site's code: which of their directives Apache ignores, and the copy of the top-level file.

Apache applies :data:`CODE_DIRECTIVES` and access rules (templates/apache/webha-protection.conf.j2).
"""

import re
from collections.abc import Iterable, Iterator
from fnmatch import translate
from posixpath import dirname

from webha_node.site.apps import PHP, WORDPRESS, App

FILE_NAME = ".htaccess"
DRUPAL_TEMPLATE = "core/assets/scaffold/files/htaccess"  # Drupal's template for the top-level .htaccess
UNREAD_DIRS = ("core", "vendor", "wp-includes")  # Apache never looks for .htaccess files in these
# Allowed in the site's code, besides the override classes AuthConfig, Limit and Indexes.
CODE_DIRECTIVES = (
    *("RewriteEngine", "RewriteBase", "RewriteCond", "RewriteRule", "RewriteOptions"),
    *("Redirect", "RedirectMatch", "RedirectPermanent", "RedirectTemp", "ErrorDocument"),
    *("Header", "RequestHeader", "FileETag", "CGIPassAuth", "AcceptPathInfo"),
    *("SetEnv", "UnsetEnv", "SetEnvIf", "SetEnvIfNoCase", "SetEnvIfExpr", "BrowserMatch", "BrowserMatchNoCase"),
    *("AddType", "AddEncoding", "AddCharset", "AddDefaultCharset", "AddLanguage", "DefaultLanguage", "ForceType"),
    *("AddOutputFilterByType", "RemoveEncoding", "RemoveCharset", "RemoveLanguage"),
)
# Access control directives: AllowOverride AuthConfig Limit (mod_authz_core, mod_auth_basic and similar modules).
_ACCESS_DIRECTIVE_PATTERN = re.compile(r"auth\w*|require|satisfy|order|allow|deny|sslrequire\w*", re.IGNORECASE)
# Directives that change no page, or whose effect the cluster's configuration already has.
_HARMLESS_DIRECTIVE_PATTERN = re.compile(
    r"options|rewriteengine|rewritebase|directoryindex|indexignore|addtype|adddefaultcharset|addcharset|fileetag|serversignature|expires\w*",
    re.IGNORECASE,
)
# An application's standard rules, which send requests for missing files to index.php.
_WORDPRESS_BLOCK_PATTERN = re.compile(r"# BEGIN WordPress.*?# END WordPress", re.DOTALL)
_FRONT_CONTROLLER_PATTERN = re.compile(
    r"RewriteCond +%\{REQUEST_FILENAME\} +!-[fdl]|RewriteRule +\S+ +/?index\.php\b", re.IGNORECASE
)
# The lines that WordPress itself writes (WP_Rewrite::mod_rewrite_rules).
_WORDPRESS_LINES = (
    "RewriteEngine On",
    "RewriteRule .* - [E=HTTP_AUTHORIZATION:%{HTTP:Authorization}]",
    "RewriteBase /",
    r"RewriteRule ^index\.php$ - [L]",
    "RewriteCond %{REQUEST_FILENAME} !-f",
    "RewriteCond %{REQUEST_FILENAME} !-d",
    "RewriteRule . /index.php [L]",
)
# An unconditional rule that ends the rewriting of index.php. The group is what precedes it.
_STOP_RULE_PATTERN = re.compile(
    r"^([ \t]*Rewrite(?:Engine|Base|Rule)\b.*\n(?:[ \t\r]*(?:#.*)?\n)*)(?=[ \t]*RewriteRule \^index\\\.php\$ - \[L\])",
    re.MULTILINE,
)


def get_cached_scripts_pattern(app: App) -> str:
    """Return the rewrite pattern for the scripts whose pages may be cached."""
    return r"^\w[\w/-]*\.php$" if app is PHP else r"^index\.php$"


def build_cache_rule(pattern: str, script: str = "") -> str:
    """Return the rewrite rule that sends an anonymous request to the page cache.

    The page is that of ``script``, by default of the requested script. The rule does nothing unless the virtual host
    has given the request a key (templates/apache/page-cache.part).
    """
    variables = f"E=WEBHA_SCRIPT:{script}" if script else "E=WEBHA_SCRIPT:$0,E=WEBHA_ACCESS_CHECKED:1"
    # After a rule without the flag L, or in a subfolder that inherits this rule, $0 is not the requested script, and
    # its access rules have not been checked (apply_rewrite_rule in mod_rewrite.c).
    same_script_condition = "" if script else "RewriteCond /$0|%{REQUEST_URI} ^(.+)\\|\\1$\n"
    # The suffix exempts the URL from those of the owner's RedirectMatch rules that exempt scripts.
    return (
        f"{same_script_condition}"
        "RewriteCond %{REMOTE_USER}%{ENV:no-cache}%{ENV:REDIRECT_no-cache}|%{ENV:WEBHA_PAGE} ^\\|(\\w+)$\n"
        f"RewriteRule {pattern} /webha-cache/%1.php [L,E=WEBHA_CACHE_KEY:%1,{variables}]"
    )


def build_image_rules(app: App) -> str:
    """Return the rewrite rules that serve the AVIF and WebP copies of WordPress's plugin Converter for Media.

    The plugin writes the same rules into the uploads, where Apache ignores them, and refuses to work without them.
    """
    folder = dirname(app.uploads_url)
    content = f"%{{DOCUMENT_ROOT}}/{folder}"
    return "".join(
        f"RewriteCond {content}/plugins/webp-converter-for-media -d\n"
        f"RewriteCond %{{HTTP_ACCEPT}} image/{kind}\n"
        "RewriteCond %{QUERY_STRING} !original$\n"
        f"RewriteCond %{{REQUEST_URI}} ^/{folder}/(uploads/.+)\n"
        f"RewriteCond {content}/uploads-webpc/%1.{kind} -f\n"
        "RewriteCond %{REQUEST_FILENAME} -f\n"
        f"RewriteRule \\.(jpe?g|png|gif|webp)$ /{folder}/uploads-webpc/%1.{kind} [NC,L]\n"
        for kind in (("avif", "webp") if app.family == WORDPRESS.name else ())
    )


def adapt_top_level_file(text: str, template: str, app: App) -> str | None:
    """Return the text that Apache gets for a site's top-level .htaccess, or None if it needs none.

    The application's standard file is left out: the virtual host has the same rules, and need not parse them for each
    request. Any other rewrite rules replace the virtual host's, so its last rules are added where they end.
    ``template`` is the content of :data:`DRUPAL_TEMPLATE`, if the site has that file.
    """
    lines = split_lines(text)
    rules = [line for line in lines if not line.lower().startswith(("<ifmodule mod_rewrite.c>", "</ifmodule>"))]
    if lines == split_lines(template) or rules == [line for line in _WORDPRESS_LINES if line in rules]:
        return None
    if not any(line.lower().startswith("rewrite") for line in lines):
        return text
    index_rule = build_cache_rule(r"^index\.php$")
    text = _STOP_RULE_PATTERN.sub(lambda match: f"{match[1]}{index_rule}\n", text)
    cache_rule = f"RewriteCond %{{REQUEST_FILENAME}} -f\n{build_cache_rule(get_cached_scripts_pattern(app))}"
    return f"{text}\n\n{build_image_rules(app)}{cache_rule}\n"


def has_access_rules(text: str) -> bool:
    """Return True if a .htaccess file denies access to anything, or asks for a password."""
    return any(re.match(r"deny |require (?!all granted)", line, re.IGNORECASE) for line in split_lines(text))


def list_ignored_in_code(text: str, template: str = "") -> list[str]:
    """Return the directives that Apache ignores in the site's code, except for those in ``template``."""
    applied, standard_lines = {name.lower() for name in CODE_DIRECTIVES}, _parse_directive_lines(template)
    lines = [line for line in _parse_directive_lines(text) if line not in standard_lines]
    names = [name for name in _list_other_than_access(lines) if name.lower() not in applied]
    uses = {"Options +Indexes": r"options.* \+?indexes", "AddType for PHP": r"addtype \S*php"}
    return [*(use for use, pattern in uses.items() if any(re.match(pattern, line.lower()) for line in lines)), *names]


def list_ignored_in_writable(text: str) -> list[str]:
    """Return the directives that Apache ignores in a writable folder, except for those that turn PHP off there."""
    names = _list_other_than_access(_parse_directive_lines(text))
    return [
        name for name in names if not re.fullmatch(r"\w+handler|php_flag|rewrite(cond|options)", name, re.IGNORECASE)
    ]


def _list_other_than_access(lines: Iterable[str]) -> list[str]:
    names = dict.fromkeys(line.split()[0] for line in lines)
    patterns = (_HARMLESS_DIRECTIVE_PATTERN, _ACCESS_DIRECTIVE_PATTERN)
    return [name for name in names if not any(pattern.fullmatch(name) for pattern in patterns)]


def _parse_directive_lines(text: str) -> list[str]:
    """Return the directive lines, without comments, section tags and standard application rules."""
    lines = split_lines(_WORDPRESS_BLOCK_PATTERN.sub("", text))
    return [line for line in lines if line[0] != "<" and not _FRONT_CONTROLLER_PATTERN.match(line)]


def split_lines(text: str) -> list[str]:
    """Return the lines that are not empty or comments, with continuations joined and single spaces."""
    lines = (" ".join(line.split()) for line in re.sub(r"\\\r?\n", " ", text).split("\n"))
    return [line for line in lines if line and line[0] != "#"]


def iter_lines(text: str) -> Iterator[tuple[str, str]]:
    """Yield a pattern for the file names to which a line applies, and that line."""
    section = ""  # matches every name
    for line in split_lines(text):
        directive, arguments = split_words(line)
        if directive in ("<files", "<filesmatch") and arguments:
            section = f"^{translate(arguments[0])}" if (directive, len(arguments)) == ("<files", 1) else arguments[-1]
        elif directive.startswith("</files"):
            section = ""
        else:
            yield section, line


def split_words(line: str) -> tuple[str, list[str]]:
    directive, *arguments = (word.strip("\"'") for word in line.removesuffix(">").split() or [""])
    return directive.lower(), arguments
