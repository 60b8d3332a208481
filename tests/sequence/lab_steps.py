"""The steps of a sequence that need real nodes."""

import time
from dataclasses import replace

from lab.patience import scale_timeout
from tests.faults.ledger import BRICK, Ledger, describe_damage
from tests.lab.nodes import DOCROOT, find_active_node, on, wait_until
from tests.lab.publisher import publish_plugin, run_publisher
from tests.sequence import lab_folder
from tests.sequence.driver import REFUSED
from tests.sequence.lab_driver import finish_command, start_command
from tests.sequence.model import FILES, LIVE, OTHER, STAGING
from tests.sequence.plan import Step
from tests.sequence.steps import CONFIRM, Sequence
from webha_node.system.sites import get_site_root

_LOSE_CONTENT = 'touch -r "$0" /run/time && : > "$0" && touch -r /run/time "$0"'  # a newer file would be a real change


def _run_php(site: str, code: str) -> str:
    result = finish_command(start_command("wp", "--site", site, "eval", code))
    assert result.code == 0, result.output
    return result.output


class LabSequence(Sequence):
    """A sequence with the commands in :data:`tests.sequence.plan.LAB_COMMANDS`."""

    def take_step(self, step: Step) -> None:
        super().take_step(step)
        deadline = time.monotonic() + scale_timeout(30)
        while findings := self._check_bricks():
            assert time.monotonic() < deadline, findings
            time.sleep(1)

    def _check_bricks(self) -> list[str]:
        """Compare the uploads on every brick with the model. Visitors see only one brick's copy."""
        findings = []
        for name, site in self.sites.items():
            ledger = Ledger(f"{get_site_root(DOCROOT, name)}/.webha-site/uploads/sequence")
            for file in FILES:
                ledger.expect(file, site.content.files.get(file))
            findings += describe_damage(ledger.check_bricks(self.driver.running))
        return findings

    def deploy(self, name: str, number: int) -> None:
        """Change a setting of PHP, of the site's settings file, or of the nodes' programs."""
        changes = (
            {"php_settings": {"max_input_vars": 2000 + number}},
            {"site_trusted_hosts": [f"^alias{number}[.]example[.]org$"]},
            {"backup_limit": 100_000 + number},
        )
        lab_folder.change_settings(**changes[number % len(changes)])
        self.run(name, "deploy")

    def toggle_site(self, _name: str, _number: int) -> None:
        """Remove the third site from the settings, or add it again. Its data must return with it."""
        site = self.sites[OTHER]
        if site.is_served:
            self.write(OTHER, 0)
        site.is_served = not site.is_served
        names = (STAGING, OTHER) if site.is_served else (STAGING,)
        lab_folder.change_settings(further_sites={name: lab_folder.FURTHER_SITES[name] for name in names})
        self.run(OTHER, "deploy", saves="" if site.is_served else "copy")

    def patch(self, _name: str, number: int) -> None:
        """Add a plugin from its publisher to the live site, whose source is first made equal to its release."""
        plugin = lab_folder.ADDED_PLUGIN
        if self.sites[LIVE].content.release.version.endswith(plugin):
            self.update(LIVE, number)
        release = self.sites[LIVE].content.release
        self.driver.prepare_source(release, "")
        with run_publisher(self.driver.running) as folder:
            publish_plugin(folder, plugin, "1.0")
            result = self.run(LIVE, "patch", "--site", LIVE, "--add-plugin", plugin)
        self._switch_release(LIVE, replace(release, version=f"{release.version}+{plugin}"), result, "")

    def promote_edit(self, _name: str, number: int) -> None:
        """Add a plugin on the editable staging site, and promote it. A copy must not discard it before."""
        plugin = lab_folder.ADDED_PLUGIN
        if self.sites[LIVE].content.release.version.endswith(plugin):
            self.update(LIVE, number)
        release = self.sites[LIVE].content.release
        self.copy(STAGING, number)
        self.driver.prepare_source(release, "")
        _run_php(STAGING, f"mkdir($dir = WP_PLUGIN_DIR . '/{plugin}'); touch(\"$dir/{plugin}.php\");")
        self.run(STAGING, "copy", LIVE, STAGING, codes=(REFUSED,))
        result = self.run(LIVE, "promote", STAGING, LIVE)
        self._switch_release(LIVE, replace(release, version=f"{release.version}+{plugin}"), result, "")
        self.copy_content(STAGING, self.sites[LIVE].content, "--no-before")

    def undelete(self, _name: str, _number: int) -> None:
        """Delete a post, and bring it back through the staging site. A row that is written meanwhile must stay."""
        title = self.make_value("title")
        post = _run_php(LIVE, f"echo wp_insert_post(['post_title' => '{title}', 'post_status' => 'publish']);")
        self.backup(LIVE, 0)
        _run_php(LIVE, f"wp_delete_post({post}, true); get_post({post});")
        point = self.points[-1]
        self.write(LIVE, 0)
        self.copy_content(STAGING, point.content, "--point", point.id)
        self.run(LIVE, "undelete", STAGING, LIVE, "--post", post)
        assert _run_php(LIVE, f"echo get_the_title({post});") == title

    def repair(self, name: str, number: int) -> None:
        """Empty the site's uploads on some bricks, and repair them. Between only two copies, the owner chooses."""
        folder = f"{get_site_root(BRICK, name)}/.webha-site/uploads/sequence"
        running = self.driver.running
        damaged = running[number % len(running) :][: len(running) - 1]
        for node in damaged:
            on(node, f"[ ! -d {folder} ] || find {folder} -type f -exec sh -c '{_LOSE_CONTENT}' {{}} \\;")
        if self.run(name, "repair", codes=(0, REFUSED) if self.driver.lacks_node else (0,)).code:
            self.run(name, "repair", "--prefer", next(node for node in running if node not in damaged))

    def clean(self, name: str, _number: int) -> None:
        """Clean the site, which must change none of its rows and uploads."""
        self.run(name, "clean", "--site", name, *CONFIRM)

    def live(self, name: str, _number: int) -> None:
        """Make the sites live again, which must change none of their data and restore points."""
        self.run(name, "live")

    def switch_folder(self, _name: str, number: int) -> None:
        """Let the other admin run the next commands. The second admin begins with a deploy, which must be refused."""
        if self.driver.folder == lab_folder.SECOND_FOLDER:
            self.driver.folder = lab_folder.FOLDER
            return
        lab_folder.create_second_folder(has_secrets=bool(number % 2))
        self.driver.folder = lab_folder.SECOND_FOLDER
        result = self.driver.run_in_second_folder("deploy")
        assert (result.code, "--revert" in result.output) == (3, True), result.output

    def maintenance(self, name: str, number: int) -> None:
        """Take the active node out of service and bring it back, sometimes while a wp command runs there."""
        node = find_active_node()
        if number % 6:
            self.run(name, "maintenance", node)
        else:
            self._move_address_during_job(name, node)
        self.run(name, "back", node)

    def _move_address_during_job(self, name: str, node: str) -> None:
        """The address must wait for the job, and the new node must then show the job's row."""
        row, flag = self.make_value("row"), f"{get_site_root(DOCROOT, name)}/.webha-state/temporary/job"
        script = f"touch('{flag}'); sleep(20); sequence_insert('orders', '{row}'); unlink('{flag}');"
        job = start_command("wp", "--site", name, "eval", script)
        wait_until(lambda: bool(on(node, f"ls {flag}", check=False)), 60, "the job to start", pause=0.3)
        self.run(name, "maintenance", node)
        result = finish_command(job)
        assert result.code == 0, result.output
        self.sites[name].content.tables.setdefault("orders", []).append(row)
        self.check_sites()

    def check_health(self) -> None:
        """Check that the status is healthy once every site has a tested restore point."""
        if not self.sites[OTHER].is_served:
            self.toggle_site(OTHER, 0)
        for command in ("backup", "drill", "status"):
            result = self.driver.run(command)
            assert result.code == 0, result.output
        self.check_sites()
