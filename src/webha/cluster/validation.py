"""Validation of a candidate corosync.conf with ``corosync -t``, using the node's key and addresses."""

from webha.cluster.facts import COROSYNC_CONF_PATH
from webha.machine.validation import ConfigValidator

COROSYNC = ConfigValidator("Corosync", COROSYNC_CONF_PATH, 'corosync -t -c "$1"')
