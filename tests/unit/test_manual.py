"""Run the manual's commands in order on a machine without nodes, to check that their folders, files and tasks exist."""

import os
import shutil
import sys

import pytest

from tests import manual

# webha parses its arguments but starts neither pyinfra nor ssh. git, tar, cp and mv are real.
SHELL = f"""
START_WEBHA='import os, webha.__main__; from webha.console import tools
os.execve = lambda program, words, environment: print((program, words))
tools.run_tool = lambda *words, **more: print(words, more)
webha.__main__.main()'
pyinfra() {{
    for word; do
        case $word in
            *.py) file=$word ;;
            database=* | files=*) file=${{word#*=}} ;;
            *) continue ;;
        esac
        [ -f "$file" ] || {{ echo "there is no $file in $PWD"; return 1; }}
    done
    mkdir -p secrets
}}
webha() {{
    {sys.executable} -P -c "$START_WEBHA" "$@" || return
    [ "$1" != export ] || {{ mkdir -p "$3/site/wp-content/plugins" && tar -C "$3" -czf "$3/code.tar.gz" site; }}
}}
unzip() {{ {sys.executable} -m zipfile -e "$1" "$3"; }}
python3.15() {{ mkdir -p .venv/bin && touch .venv/bin/activate; }}
pip() {{ [ "$2" != . ] || [ -f pyproject.toml ]; }}
curl() {{ :; }}
nano() {{ ls "$@"; }}
script/demo() {{ [ -x script/demo ]; }}
script/lab() {{ [ -x script/lab ]; }}
"""


@pytest.fixture
def reader(tmp_path):
    return manual.Reader(tmp_path, SHELL, lambda: os.environ, patience=60)


def test_every_command_in_the_manual_works_in_the_documented_order_and_folder(reader):
    reader.types("docs/install.md", "1. Create the cluster's folder", reader.home)
    shutil.rmtree(reader.clone)
    manual.follow_readme(reader)
    reader.types("README.md", "Try it on one machine", reader.clone, only="script")
    reader.types("README.md", "Your machines", reader.folder, only=manual.NEEDS_NODES)
    manual.follow_install_page(reader)
    reader.types("docs/openstack.md", "2. Deploy", reader.folder)
    reader.types("docs/site-down.md", "The site is down", reader.clone, reader.folder)
    manual.follow_sites_page(reader, lambda: None)
    commands = [command for page in manual.PAGES for block in manual.list_code_blocks(page) for command in block]
    unread = [str(command) for command in commands if command not in reader.seen]
    assert unread == [], "tests/manual.py neither types these nor says why not"
    assert [
        start for start in manual.SKIPPED_COMMANDS if not any(command.text.startswith(start) for command in commands)
    ] == []


def test_failing_manual_command_is_reported_with_its_page_and_line(reader, tmp_path, monkeypatch):
    monkeypatch.setattr(manual, "ROOT", tmp_path)
    (tmp_path / "page.md").write_text("# Page\n\n```sh\ntrue\npyinfra inventory.py tasks/gone.py\n```\n")
    with pytest.raises(AssertionError, match=r"there is no inventory.py in (?s:.*)\npage.md:5: pyinfra inventory.py"):
        reader.types("page.md", "Page", tmp_path)
