"""How a program on a node runs another one."""

from webha_node.system.commands import run


def test_commands_on_a_node_run_in_the_c_locale_regardless_of_the_system_language(monkeypatch):
    for name, value in (("LANG", "es_ES.UTF-8"), ("LC_ALL", "es_ES.UTF-8"), ("LANGUAGE", "es_ES:es"), ("KEPT", "yes")):
        monkeypatch.setenv(name, value)
    assert run("sh", "-c", 'echo "$LC_ALL [$LANGUAGE] $KEPT"').stdout == "C.UTF-8 [] yes\n"


def test_running_a_command_that_is_missing_or_times_out_returns_exit_code_124():
    assert run("no-such-program").returncode == 124
    assert run("sleep", "5", seconds=0.1).returncode == 124
