"""The Unix account under which the site's code runs."""

WEB_SERVER_USER = "www-data"  # owns the uploads
# The command is killed when this process ends for any reason, so a rollback never starts while the command is still
# changing the database.
RUN_AS_WEB_SERVER = (
    "setpriv",
    f"--reuid={WEB_SERVER_USER}",
    f"--regid={WEB_SERVER_USER}",
    "--init-groups",
    "--pdeathsig=KILL",
    "--",
)
