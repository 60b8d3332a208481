"""Evaluate Composer's version constraints (getcomposer.org/doc/articles/versions.md), ignoring stability."""

import operator
import re

_RANGE_PATTERN = re.compile(r"(\S+) +- +(\S+)")
_TERM_PATTERN = re.compile(r"(\^|~|[<>!=]?=|[<>])?v?(\d+(?:\.\d+){0,2})((?:\.[x*])*)(?:[-@][\w.]+)?")
_COMPARISONS = {">=": operator.ge, ">": operator.gt, "<=": operator.le, "<": operator.lt, "!=": operator.ne}


def is_satisfied(constraint: str, version: str) -> bool:
    """Return True if ``version`` meets the constraint, such as ``^10.3 || ^11``. Nothing meets an invalid one."""
    numbers = _parse_numbers(version.partition("-")[0])
    constraint = re.sub(r"(?<=[<>=]) +", "", _RANGE_PATTERN.sub(r">=\1 <=\2.*", constraint))
    return any(
        all(_is_term_satisfied(term, numbers) for term in re.split(r"[ ,]+", alternative.strip()))
        for alternative in re.split(r"\|\|?", constraint)
    )


def _is_term_satisfied(term: str, version: tuple[int, ...]) -> bool:
    if not (match := _TERM_PATTERN.fullmatch(term)):
        return term == "*"
    sign, number, wildcard = match.groups()
    bound, length = _parse_numbers(number), number.count(".") + 1
    if sign in ("^", "~"):
        fixed = 2 if (sign, length) == ("~", 3) else 1
        return version >= bound and version[:fixed] == bound[:fixed]
    if wildcard:
        version, bound = version[:length], bound[:length]
    return bool(_COMPARISONS.get(sign, operator.eq)(version, bound))


def _parse_numbers(version: str) -> tuple[int, ...]:
    return (*map(int, re.findall(r"\d{1,9}", version)), 0, 0, 0)[:3]
