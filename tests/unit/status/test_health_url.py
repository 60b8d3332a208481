"""The status compares each node's health URL with its role."""

from types import SimpleNamespace

import pytest

from webha.status.active_node import _find_access_problems


@pytest.mark.parametrize(("is_active", "accepted"), [(True, [200]), (False, [404, 503])])
def test_health_url_must_return_200_on_the_active_node_and_404_or_503_on_passive_nodes(is_active, accepted):
    def find_problems(code):
        status = SimpleNamespace(vip=SimpleNamespace(held=is_active, health_url=code, link_problem=""))
        return list(_find_access_problems(status, SimpleNamespace(data=SimpleNamespace(active_url_port=8082))))

    assert [code for code in (0, 200, 404, 503) if not find_problems(code)] == accepted
