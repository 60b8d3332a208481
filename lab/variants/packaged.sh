# All packages of a deploy, in Debian's default configuration. Their daemons start at the first boot.
install_packages @packages@
