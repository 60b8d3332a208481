"""Detection of a client whose table lock keeps this node from applying the cluster's writes.

A dump without --single-transaction does that. Flow control then stalls the writes on all nodes.
"""

from webha_node.system import sql

# If an applier thread has waited a second for a table lock, return the likely owner: the longest statement of a client.
# MariaDB 11.8 calls an applier's wait for a metadata lock "Waiting to execute in isolation".
LOCK_WAIT_QUERY = (
    "SELECT 'webha_locked', COALESCE((SELECT CONCAT(id, ' ', user, ': ', SUBSTRING_INDEX(info, ' ', 3)) FROM "
    "information_schema.processlist WHERE command='Query' AND user<>'system user' AND id<>CONNECTION_ID() AND state "
    "NOT LIKE 'Waiting for table%' ORDER BY time_ms DESC LIMIT 1), '') FROM information_schema.processlist WHERE "
    "user='system user' AND state RLIKE 'Waiting (for table.* lock|to execute in isolation)' AND time_ms>1000 LIMIT 1"
)


def find_table_lock() -> str:
    """Describe the table lock that blocks this node, or return an empty string if there is none."""
    row = sql.run_query(LOCK_WAIT_QUERY, seconds=3).stdout.rstrip("\n")
    return describe_table_lock(row.partition("\t")[2]) if row else ""


def describe_table_lock(owner: str) -> str:
    """Describe a blocking lock. ``owner`` is the value that ``LOCK_WAIT_QUERY`` returns."""
    connection_id, _, statement = owner.partition(" ")
    culprit = f'connection {connection_id} ("{statement} …")' if owner else "an idle connection"
    return f"a table lock stalls the site's writes, probably that of {culprit}; dump only with --single-transaction"
