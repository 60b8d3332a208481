"""Commands that work on the nodes through OpenSSH, without a pyinfra run: they change no configuration."""
