"""An inventory or group_data file that Python cannot read is reported with its line, and no run starts."""

import shutil

import pytest

from webha.run.user_files import describe_file_problem

from ..stubs import ROOT
from .test_real_command_line import run_pyinfra

VALID_INVENTORY = 'nodes = [("@fake/one", {})]\ntitle = "Año"\n'


@pytest.mark.parametrize(
    ("raw", "message"),
    [
        (VALID_INVENTORY.encode(), ""),
        (VALID_INVENTORY.replace("\n", "\r\n").encode(), ""),
        (VALID_INVENTORY.encode("cp1252"), "line 2: this is not UTF-8 text"),
        (VALID_INVENTORY.encode("utf-8-sig"), ""),
        (VALID_INVENTORY.encode() + 'x = "1"\n'.encode("utf-16-le"), "line 3: this is not UTF-8 text"),
        (VALID_INVENTORY.encode("utf-16"), "line 1: this is not UTF-8 text"),
        (VALID_INVENTORY.encode() + "vip = “10.0.0.250”\n".encode(), "line 3: invalid character '“' (U+201C)"),
        (VALID_INVENTORY.encode() + b'vip = "10.0.0.250\n', "line 3: unterminated string literal"),
        (
            VALID_INVENTORY.encode() + "\N{NO-BREAK SPACE}vip = 1\n".encode(),
            "line 3: invalid non-printable character U+00A0",
        ),
    ],
)
def test_settings_file_with_an_encoding_or_syntax_error_is_reported_with_the_line_number(tmp_path, raw, message):
    (tmp_path / "all.py").write_bytes(raw)
    problem = describe_file_problem(tmp_path / "all.py")
    assert problem.startswith(f"{tmp_path}/all.py, {message}") if message else problem == ""


@pytest.mark.parametrize("file", ["inventory.py", "group_data/all.py", "group_data/nodes.py", "more/x.py"])
def test_inventory_or_group_data_may_have_a_byte_order_mark_but_another_encoding_stops_the_run(tmp_path, file):
    (tmp_path / "group_data").mkdir()
    (tmp_path / "more").mkdir()
    shutil.copy(ROOT / "config.py", tmp_path)
    (tmp_path / "inventory.py").write_text(VALID_INVENTORY)
    arguments = ("--group-data", "more", "inventory.py", "debug-inventory")
    (tmp_path / file).write_bytes(VALID_INVENTORY.encode("utf-8-sig"))
    assert run_pyinfra(tmp_path, *arguments).code == 0
    (tmp_path / file).write_bytes(VALID_INVENTORY.encode("cp1252"))
    run = run_pyinfra(tmp_path, *arguments)
    assert run.code != 0
    assert f"{file}, line 2: " in run.err
    assert "Traceback" not in run.err


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        ("firewall = false", "write False"),
        ("a = {1: TRUE}", "write True"),
        ("a = null", "write None"),
        ("no = 1; a = no", ""),
        ('backup_target: "/srv/backup"', "write backup_target = …"),
        ("a: int\nb: str = 'x'", ""),
        ("failover = fast", 'put text in "quotes"'),
        ("server_name = www.example.org", 'put text in "quotes"'),
        ("import os.path\na = [os.path.basename(part) for part in str(__file__)]", ""),
        ("def f():\n    global b\n    b = 1\nf()\na = b", ""),
        ("from os import *\na = sep", ""),
    ],
)
def test_yaml_or_json_syntax_in_a_settings_file_gets_a_hint_about_the_python_form(tmp_path, text, hint):
    (tmp_path / "all.py").write_text(text)
    assert describe_file_problem(tmp_path / "all.py").rpartition(": ")[2] == hint


def test_addition_to_a_default_is_explained_but_one_to_the_files_own_value_is_accepted(tmp_path):
    path = tmp_path / "all.py"
    path.write_text('apache_packages += ["php-soap"]\n')
    assert "line 1: apache_packages is not set earlier in this file" in describe_file_problem(path)
    path.write_text('apache_packages = []\napache_packages += ["php-soap"]\n')
    assert describe_file_problem(path) == ""
