"""Read and write the record, and read the secrets in use, on all nodes of a run."""

from collections.abc import Callable, Mapping
from functools import partial

from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import inventory, state

from webha.deployment import live_secrets, node_files
from webha.deployment.node_files import NodeDeployment
from webha.deployment.secret_check import merge_node_secrets
from webha.run import concurrency, fact_cache
from webha.run.remote import CommandError, NodeRunner
from webha.settings.schema import Settings
from webha_node.system.hints import TaskHint

READ_SECONDS = 60
CLOSING_SECONDS = 15  # at the end of a run, when a node may be dead
_STATUS_SECONDS, _STATUS_GRACE_SECONDS = 3.0, 0.3  # for the first answer, and then for the others


class Nodes:
    """The nodes with these ``names``. Create it while a task is prepared, so that it has the task's privileges."""

    def __init__(self, names: list[str]) -> None:
        self.names, self._runner = names, NodeRunner()

    def read_deployments(self) -> dict[str, NodeDeployment]:
        """Raise PyinfraError unless every node answers."""
        return self._read(dict.fromkeys(self.names, node_files.DEPLOYMENT_QUERY), node_files.parse_deployment)

    def read_deployments_quickly(self) -> dict[str, NodeDeployment]:
        """Return the answers of the quickest nodes."""
        command = StringCommand(node_files.DEPLOYMENT_QUERY)
        jobs = self._start(dict.fromkeys(self.names, command), node_files.parse_deployment, READ_SECONDS)
        concurrency.wait_for_jobs(jobs.values(), _STATUS_SECONDS, count=1)
        concurrency.wait_for_jobs(jobs.values(), _STATUS_GRACE_SECONDS)
        answers = {name: job.value for name, job in jobs.items() if isinstance(job.value, NodeDeployment)}
        concurrency.cancel_jobs(jobs.values())
        return answers

    def read_secrets(self, settings: Settings, skipped: tuple[str, ...] = ()) -> dict[str, str]:
        """Return the secrets in use. Raise PyinfraError unless every node answers that is not ``skipped``."""
        paths = {name: live_secrets.list_paths(settings, name) for name in self.names if name not in skipped}
        files = self._read({name: node_files.build_files_query(paths[name]) for name in paths}, node_files.parse_files)
        return merge_node_secrets(live_secrets.parse_secrets(settings, name, texts) for name, texts in files.items())

    def send(self, names: list[str], command: StringCommand) -> list[str]:
        """Run a command on the named nodes, and return those on which it has failed."""
        jobs = self._start(dict.fromkeys(names, command), str, CLOSING_SECONDS)
        return [name for name, job in jobs.items() if isinstance(job.get(), PyinfraError)]

    def run_on_first(self, command: StringCommand) -> str:
        """Run a command on the first node, and return its output. Raises PyinfraError."""
        return self._runner.run(self.names[0], command, READ_SECONDS)

    def _read[T](self, scripts: Mapping[str, str], parse: Callable[[str], T]) -> dict[str, T]:
        jobs = self._start({name: StringCommand(script) for name, script in scripts.items()}, parse, READ_SECONDS)
        answers = {name: job.get() for name, job in jobs.items()}
        for name, answer in answers.items():
            if isinstance(answer, PyinfraError):
                state.failed_hosts.add(inventory.get_host(name))  # so the run ends as a failure, not as a refusal
                raise PyinfraError(f"cannot read how the cluster was deployed from {answer}")
        return answers

    def _start(
        self, commands: Mapping[str, StringCommand], parse: Callable[[str], object], seconds: float
    ) -> dict[str, concurrency.Job]:
        """Start the commands. The value of each job is the parsed output, or a PyinfraError."""

        def run(name: str) -> object:
            try:
                with fact_cache.read_only():  # no fact depends on the record
                    return parse(self._runner.run(name, commands[name], seconds))
            except CommandError:  # its message may quote the output
                return PyinfraError(f"{name}: the command failed. Run {TaskHint('status')}")
            except PyinfraError as error:
                return error
            except ValueError as error:
                return PyinfraError(f"{name}: {error}. Run {TaskHint('status')}")

        return {name: concurrency.start_job(partial(run, name)) for name in commands}
