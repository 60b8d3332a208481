"""An unusable clouds.yaml is reported with file, line and reason, and not as a missing cloud."""

import json
import os
import socket
import subprocess
import sys

import pytest

from webha.cloud import neutron
from webha.cloud.clouds_yaml import find_file_problems, find_quoting_problems

VALID_YAML = "clouds:\n  lab:\n    region_name: one\n"


@pytest.fixture
def write_files(tmp_path):
    def write(*contents):
        paths = []
        for number, content in enumerate(contents):
            path = tmp_path / f"clouds{number}.yaml"
            if isinstance(content, str):
                path.write_text(content)
            elif content is not None:
                path.mkdir()
            paths.append(str(path))
        return paths

    return write


@pytest.mark.parametrize(
    "contents", [(), (None,), (VALID_YAML,), (None, VALID_YAML), ("clouds: [", VALID_YAML), ("clouds: {}\n",)]
)
def test_valid_or_absent_clouds_yaml_is_not_reported_as_a_problem(write_files, contents):
    assert find_file_problems("lab", write_files(*contents)) == []


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("clouds:\n\tlab:\n", "clouds0.yaml, line 2: found character '\\t' that cannot start any token"),
        ("clouds:\n  lab: {auth: [\n", "clouds0.yaml, line 3: "),
        ("clouds: [lab]\n", "clouds0.yaml: the file has no 'clouds:' section with the clouds' names below it"),
        ("just text", "clouds0.yaml: the file has no 'clouds:'"),
        (True, "clouds0.yaml cannot be read: Is a directory"),
    ],
)
def test_malformed_or_unreadable_clouds_yaml_is_reported_with_the_reason(write_files, content, message):
    (problem,) = find_file_problems("lab", write_files(content))
    assert message in problem
    assert find_file_problems("envvars", write_files()) == []


def test_malformed_clouds_yaml_is_reported_if_no_other_clouds_yaml_defines_the_cloud(write_files):
    (problem,) = find_file_problems("lab", write_files("clouds:\n\tlab: {}\n", "clouds:\n  other: {}\n"))
    assert "clouds0.yaml, line 2" in problem


AUTH = "clouds:\n  lab:\n    auth:\n      username: maria\n      password: {}\n"


@pytest.mark.parametrize("password", ["0123456", "true", "True", "2024-01-01", "1.50", "0x1f", "1_000", "12:30:45"])
def test_unquoted_clouds_yaml_password_that_yaml_would_alter_is_reported_without_printing_it(write_files, password):
    (problem,) = find_quoting_problems("lab", write_files(AUTH.format(password)))
    assert "password under auth is not a YAML string" in problem
    assert password not in problem
    assert find_quoting_problems("lab", write_files(AUTH.format(f'"{password}"'))) == []


@pytest.mark.parametrize(
    "content", [AUTH.format("12345"), AUTH.format("word"), AUTH.format(""), VALID_YAML, "clouds: {lab: x}", None]
)
def test_clouds_yaml_with_a_plain_or_absent_password_gets_no_quoting_warning(write_files, content):
    assert find_quoting_problems("lab", write_files(content)) == []


@pytest.mark.skipif(not neutron.SDK_INSTALLED, reason="no openstacksdk here")
def test_clouds_yaml_without_a_password_is_reported_without_contacting_openstack(tmp_path):
    command = (sys.executable, "-m", "webha.cloud.neutron", "observe", "--cloud", "openstack")
    environment = {key: value for key, value in os.environ.items() if not key.startswith("OS_")} | {
        "HOME": str(tmp_path)
    }
    with socket.create_server(("127.0.0.1", 0)) as cloud:
        url = f"http://127.0.0.1:{cloud.getsockname()[1]}/v3"
        entry = f"auth: {{auth_url: {url}, username: maria, project_name: p, user_domain_name: Default}}"
        (tmp_path / "clouds.yaml").write_text(f"clouds:\n  openstack:\n    {entry}\n    region_name: RegionOne\n")
        result = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=True)
        cloud.setblocking(False)
        with pytest.raises(BlockingIOError):
            cloud.accept()
    assert "'openstack' has no password in clouds.yaml" in json.loads(result.stdout)["problem"]


def test_unquoted_clouds_yaml_password_is_also_detected_when_inherited_through_a_yaml_merge_key(write_files):
    text = "clouds:\n  first: &first\n    auth: {{password: {}}}\n  lab:\n    <<: *first\n"
    assert find_quoting_problems("lab", write_files(text.format("word"))) == []
    assert len(find_quoting_problems("lab", write_files(text.format("0123")))) == 1


@pytest.mark.skipif(not neutron.SDK_INSTALLED, reason="no openstacksdk here")
@pytest.mark.parametrize(
    ("cloud", "auth", "secure", "message"),
    [
        ("lab", "application_credential_id: a, application_credential_secret: b", "", "v3applicationcredential"),
        ("lab", "username: a, pasword: b", "", "has pasword below auth"),
        ("lab", "username: a", AUTH.format("0123456"), "secure.yaml: password under auth is not a YAML string"),
        ("envvars", "username: a", "", "source ./openrc.sh"),
    ],
)
def test_wrong_or_incomplete_openstack_credentials_are_reported_with_the_fix(tmp_path, cloud, auth, secure, message):
    environment = {key: value for key, value in os.environ.items() if not key.startswith("OS_")} | {
        "HOME": str(tmp_path)
    }
    with socket.create_server(("127.0.0.1", 0)) as keystone:
        url = f"http://127.0.0.1:{keystone.getsockname()[1]}/v3"
        (tmp_path / "clouds.yaml").write_text(f"clouds:\n  lab:\n    auth: {{auth_url: {url}, {auth}}}\n")
        (tmp_path / "secure.yaml").write_text(secure)
        command = (sys.executable, "-m", "webha.cloud.neutron", "observe", "--cloud", cloud)
        result = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=True)
    assert message in json.loads(result.stdout)["problem"]


def test_clouds_yaml_entry_with_unindented_lines_is_reported_with_a_hint_to_indent(tmp_path):
    (tmp_path / "clouds.yaml").write_text("clouds:\n  lab:\n  auth:\n    username: demo\n")
    (problem,) = find_file_problems("lab", [str(tmp_path / "clouds.yaml")])
    assert "has nothing below lab: indent auth" in problem
