"""Keep a site's database account from taking the other sites' connections, and from reaching their databases."""

from pyinfra.context import host

from webha.galera.facts import SQL_COMMAND, SQL_STDIN_COMMAND
from webha.ground import probe, shell
from webha.ground.fact import Probe
from webha.machine.operations import Commands
from webha.run.fact_cache import operation, read_or_refuse
from webha_node.system.hints import TaskHint


class AccountLimits(Probe[tuple[str, ...]]):
    """A local database account's limit on connections, followed by the patterns of its databases.

    + user: name of the account
    """

    def command(self, user: str) -> str:
        condition = f"WHERE User='{user}' AND Host='localhost'"
        query = f"SELECT max_user_connections FROM mysql.user {condition}; SELECT Db FROM mysql.db {condition}"
        return probe.build_script({"account limits": f'{SQL_COMMAND} "{query}" 2>/dev/null || :'})

    def answer(self, answers: probe.Answers) -> tuple[str, ...]:
        return tuple(answers["account limits"].lines)


@operation()
def account_limits(database: str, user: str, connections: int) -> Commands:
    """Limit a site's database account. Run this on one node only.

    + database: name of the site's database
    + user: name of the account
    + connections: how many connections it may have to each node; 0 for no limit
    """
    limits = read_or_refuse(AccountLimits, f"cannot read the account {user}: run {TaskHint('status')}", user=user)
    account, statements = f"'{user}'@localhost", []
    if limits[:1] != (str(connections),):
        statements.append(f"ALTER USER {account} WITH MAX_USER_CONNECTIONS {connections};")
    if "_" in database and database in limits[1:]:  # in a GRANT, an underscore matches any character
        exact_name = database.replace("_", r"\_")
        statements.append(f"GRANT ALL ON `{exact_name}`.* TO {account}; REVOKE ALL ON `{database}`.* FROM {account};")
    if statements:
        yield shell.build_script(SQL_STDIN_COMMAND, stdin="\n".join(statements))
    else:
        host.noop("the account has its limits")
