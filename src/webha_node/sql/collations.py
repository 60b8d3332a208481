"""Map the collations of other database servers to those that the local MariaDB supports.

Support is tested by querying the server.
"""

import re
from collections.abc import Callable, Iterator
from functools import cache

from webha_node.sql import database
from webha_node.sql.dump import DumpError

UNKNOWN_COLLATION_ERROR = "ERROR 1273 "  # ER_UNKNOWN_COLLATION; 1253 means it exists, but for another character set
# MySQL 8's collations follow Unicode 9, and those of MariaDB 10.10 and later follow Unicode 14, both without padding.
# Since 11.4.5, MariaDB itself treats the former as aliases of the latter.
_MYSQL8_PATTERN = re.compile(r"utf8mb4_(?:([a-z_]+)_)?0900_(ai_ci|as_ci|as_cs|bin)")
_MARIADB_PATTERN = re.compile(r"utf8mb4_uca1400_(?:nopad_)?(ai_ci|as_ci|as_cs)")
_LANGUAGES = {
    "cs": "czech",
    "da": "danish",
    "de_pb": "german2",
    "eo": "esperanto",
    "es": "spanish",
    "es_trad": "spanish2",
    "et": "estonian",
    "hr": "croatian",
    "hu": "hungarian",
    "is": "icelandic",
    "la": "roman",
    "lt": "lithuanian",
    "lv": "latvian",
    "pl": "polish",
    "ro": "romanian",
    "sk": "slovak",
    "sl": "slovenian",
    "sv": "swedish",
    "tr": "turkish",
    "vi": "vietnamese",
}
# For MariaDB before 10.10
_FALLBACK_COLLATIONS = {
    "ai_ci": "utf8mb4_unicode_520_ci",
    "as_ci": "utf8mb4_unicode_520_ci",
    "as_cs": "utf8mb4_bin",
}


def is_collation_supported(name: str) -> bool:
    """Return True if the local server accepts the collation; raise DatabaseError if the query fails."""
    try:
        database.run_sql(f"SELECT '' COLLATE {name}")
    except database.DatabaseError as error:
        if "ERROR 1253 " in str(error):
            return True
        if UNKNOWN_COLLATION_ERROR in str(error):
            return False
        raise
    return True


def make_collation_mapper(is_supported: Callable[[str], bool] = is_collation_supported) -> Callable[[bytes], bytes]:
    """Return a function that maps a collation to the closest one that the server supports.

    The function caches its result for each collation, and raises DumpError if there is no substitute.
    """

    @cache
    def map_collation(name: bytes) -> bytes:
        collation = name.decode().lower()
        substitute = next(filter(is_supported, _list_candidate_collations(collation)), None)
        if substitute is None:
            raise DumpError(
                f"MariaDB here has no collation {collation}, and none that sorts like it: "
                "change it on the old server (ALTER TABLE … CONVERT TO), and dump again"
            )
        return name if substitute == collation else substitute.encode()

    return map_collation


def _list_candidate_collations(name: str) -> Iterator[str]:
    """Yield the collation itself and then its possible substitutes, best first.

    A language-specific collation is never replaced by a general one. It distinguishes letters that the general one
    treats as equal, so the substitution could violate a unique key.
    """
    yield name
    if (match := _MYSQL8_PATTERN.fullmatch(name)) is not None:
        language, sensitivity = match.groups()
        if language is not None and language not in _LANGUAGES:
            return
        if sensitivity == "bin":
            yield from ("utf8mb4_nopad_bin", "utf8mb4_bin")
            return
        yield f"utf8mb4_uca1400_{_LANGUAGES[language] + '_' if language else ''}nopad_{sensitivity}"
        if language is None:
            yield _FALLBACK_COLLATIONS[sensitivity]
    elif (match := _MARIADB_PATTERN.fullmatch(name)) is not None:
        yield _FALLBACK_COLLATIONS[match[1]]
