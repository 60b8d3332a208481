"""Validation of a candidate corosync.conf with ``corosync -t``, using the node's key and addresses."""

from webha.cluster.facts import CONFIGURATION
from webha.machine.trial import Trial

COROSYNC = Trial("Corosync", CONFIGURATION, 'corosync -t -c "$1"')
