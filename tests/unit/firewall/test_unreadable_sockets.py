"""An error in the firewall's fact names the command whose output cannot be read."""

import pytest

from webha.firewall.facts import FirewallState
from webha.ground.fact import UnreadableFactError

from ..prepared import frame_answers


def test_an_unreadable_socket_is_blamed_on_the_query_for_sockets() -> None:
    queries = ("installed", "text", "loaded", "in force", "unit", "ssh", "ufw", "firewalld")
    output = frame_answers(dict.fromkeys(queries, "") | {"sockets": "tcp nonsense"})
    with pytest.raises(UnreadableFactError, match=r"('sockets'|`ss ).*unexpected line"):
        FirewallState().process(output.splitlines())
