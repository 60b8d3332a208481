"""Determine the cluster's PHP handler and page cache settings while a task is prepared."""

from webha.apache.facts import WebConfiguration
from webha.apache.handler import WebTier, choose_web_tier
from webha.apache.state import read_owner_rules
from webha.run import context, survey
from webha.settings.schema import Settings


def read_web_tier(data: Settings) -> WebTier:
    """Return the desired PHP handler and page cache settings.

    Stops the run before any change if the settings conflict.
    """
    rules = context.call_or_abort(read_owner_rules, data.apache_rules)
    return context.call_or_abort(choose_web_tier, survey.query_all_nodes(WebConfiguration()), data, rules)
