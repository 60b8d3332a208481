"""Loading a program's values from node.json: what is accepted, and how the rest is refused."""

import json
from dataclasses import dataclass

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from webha_node.values import ValuesError, load_values, read_section, validate_values

ADDRESSES = {"nodoha": "10.0.0.133", "nodoha2": "10.0.0.134"}


@dataclass(frozen=True)
class SampleValues:
    name: str
    port: int
    seconds: float
    nodes: dict[str, str]


VALID = {"name": "nodoha", "port": 80, "seconds": 1.5, "nodes": ADDRESSES}


def test_section_of_the_node_config_file_is_loaded_into_its_dataclass(tmp_path):
    path = tmp_path / "node.json"
    path.write_text(json.dumps({"": "a note", "some": VALID, "other": {}}))
    assert load_values(SampleValues, "some", path) == SampleValues(**VALID)
    assert list(load_values(SampleValues, "some", path).nodes) == list(ADDRESSES)  # in the inventory's order
    assert read_section("other", path) == {}


def test_unknown_key_from_a_newer_version_is_ignored_in_the_node_config_file(tmp_path):
    path = tmp_path / "node.json"
    path.write_text(json.dumps({"some": VALID | {"newer": 1}}))
    assert load_values(SampleValues, "some", path) == SampleValues(**VALID)


def test_node_config_file_is_read_as_utf8_in_any_locale(tmp_path, monkeypatch):
    monkeypatch.setenv("LC_ALL", "es_ES.ISO-8859-1")
    path = tmp_path / "node.json"
    path.write_bytes(json.dumps({"some": VALID | {"name": "año"}}, ensure_ascii=False).encode())
    assert load_values(SampleValues, "some", path).name == "año"


def test_error_for_missing_keys_in_the_node_config_file_tells_the_user_to_deploy_again(tmp_path):
    path = tmp_path / "node.json"
    path.write_text(json.dumps({"some": {}}))
    with pytest.raises(ValuesError, match=r"lacks name, port, seconds, nodes; deploy again$"):
        load_values(SampleValues, "some", path)


def test_integer_is_accepted_for_a_float_field_in_the_node_config_file():
    assert validate_values(SampleValues, VALID | {"seconds": 2}).seconds == 2


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"port": "80"}, "values.port is '80', expected a whole number"),
        ({"port": True}, "values.port is True"),
        ({"port": 1.5}, "values.port is 1.5"),
        ({"seconds": "1"}, "expected a number"),
        ({"seconds": None}, "expected a number"),
        ({"name": ""}, "values.name is '', expected a text"),
        ({"name": None}, "expected a text"),
        ({"nodes": {}}, "expected names with their addresses"),
        ({"nodes": ["nodoha"]}, "expected names with their addresses"),
        ({"nodes": {"nodoha": 1}}, "expected names with their addresses"),
        ({"more": 1}, "values does not know more"),
    ],
)
def test_error_for_an_invalid_value_in_the_node_config_file_names_the_key_or_expected_type(changes, message):
    with pytest.raises(ValuesError) as refused:
        validate_values(SampleValues, VALID | changes)
    assert message in str(refused.value)


def test_error_names_the_missing_and_unknown_keys_of_the_node_config_file():
    with pytest.raises(ValuesError, match="lacks port, nodes and does not know x"):
        validate_values(SampleValues, {"name": "a", "seconds": 1, "x": 2})


@pytest.mark.parametrize("text", ["", "{", "[]", "null", '{"other": {}}', '{"some": []}', "\x00"])
def test_corrupt_node_config_file_raises_an_error_that_names_the_file(tmp_path, text):
    path = tmp_path / "node.json"
    path.write_text(text)
    with pytest.raises(ValuesError, match=r"node\.json"):
        load_values(SampleValues, "some", path)


def test_missing_node_config_file_raises_a_cannot_be_read_error(tmp_path):
    with pytest.raises(ValuesError, match="cannot be read"):
        load_values(SampleValues, "some", tmp_path / "gone")


ANYTHING = st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=5) | st.just(ADDRESSES)


@settings(suppress_health_check=[HealthCheck.too_slow])
@given(st.dictionaries(st.sampled_from([*VALID, "x", ""]), ANYTHING | st.lists(ANYTHING, max_size=2)))
def test_validating_random_node_config_data_returns_it_unchanged_or_raises_a_clear_error(section):
    try:
        accepted = vars(validate_values(SampleValues, section))
        message = ""
    except ValuesError as error:
        accepted, message = section, str(error)
    assert accepted == section
    assert message.startswith("values") or not message
