"""The file that the network step installs on every node."""

from webha.ground.manifest import Component

SYSCTL_PATH = "/etc/sysctl.d/60-webha.conf"
KERNEL_SETTINGS = Component("the kernel's TCP settings", files=(SYSCTL_PATH,))
