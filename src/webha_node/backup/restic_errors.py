"""Translation of restic's error output into a readable sentence (pure functions)."""

import json

# Phrases by which repository.py recognises these two errors.
NO_REPOSITORY_TEXT, WRONG_PASSWORD_TEXT = "has no repository", "wrong password for this repository"
LOCKED_TEXT = "already locked"
_TLS_ERROR_TEXT = "x509: "  # starts Go's messages about a certificate
RETRIED_ERROR_TEXTS = (_TLS_ERROR_TEXT, "region is wrong", "no such host")  # restic 0.18 retries until it is stopped

_MAX_OUTPUT_CHARS = 500  # limit for quoted restic output
_MARK_HINT = ". That file begins with a byte-order mark, which counts as part of the password: save it without one"
# Pairs of patterns in restic's output and the message to show. The first match wins. A pattern with "&" matches only if
# all of its parts occur.
_ERROR_EXPLANATIONS = (
    (
        ("wrong password", "no key found"),
        f"{{target}}: {WRONG_PASSWORD_TEXT}: write the one it was made with into secrets/backup_password{{mark}}",
    ),
    (
        ("permission denied (publickey", "too many authentication failures"),
        (
            "{target}: that machine does not accept the cluster's key: "
            "put secrets/backup_ssh_key.pub into the account's authorized_keys"
        ),
    ),
    (
        ("host key verification failed", "host key is known"),
        "{target}: that machine's host key differs from backup_host_key: is it the right machine?",
    ),
    (
        ("rest:&401 unauthorized",),
        "{target}: the server refuses the login: check the user and the path in backup_target, and "
        "secrets/backup_rest_password",
    ),
    (("403 forbidden",), "{target}: the server forbids this request, as an append-only one does a deletion: {words}"),
    # restic 0.18 retries these errors of TLS and S3 until it is stopped, so they come before the timeouts.
    (
        ("rest:&signed by unknown authority",),
        "{target}: the server's certificate is not trusted: copy it, or its CA's, to secrets/backup_rest_certificate",
    ),
    (
        ("s3:&signed by unknown authority",),
        "{target}: the server's certificate is not trusted: copy it, or its CA's, to secrets/backup_s3_certificate",
    ),
    (
        ("s3:&region is wrong", "s3:&400 bad request"),
        "{target}: the server rejects the request: check backup_s3_region and backup_s3_lookup: {words}",
    ),
    ((_TLS_ERROR_TEXT,), "{target}: the server's certificate is not valid: {words}"),
    (("http response to https client",), "{target}: the server does not use TLS on that port"),
    (
        (
            "invalidaccesskeyid",
            "signaturedoesnotmatch",
            "signature we calculated",
            "access key id you provided",
            "access denied",
            "accessdenied",
        ),
        "{target}: access denied with secrets/backup_s3_id and backup_s3_secret: {words}",
    ),
    (("bucket does not exist",), "{target}: the bucket does not exist: create it, or correct backup_target"),
    (
        (
            "connection refused",
            "connection timed out",
            "no route to host",
            "could not resolve",
            "no such host",
            "i/o timeout",
        ),
        "{target} cannot be reached: {words}",
    ),
    (
        ("no space left", "507 insufficient storage"),
        "{target} is full: make room there, or keep fewer points (backup_keep)",
    ),
    (("read-only file system",), "{target} is mounted read-only"),
    (
        ("config file&no such file", "config file&does not exist", "config file&not found"),
        f"{{target}} {NO_REPOSITORY_TEXT}: is the disk or share mounted?",
    ),
    (("permission denied",), "cannot write to {target}: {words}"),
    ((LOCKED_TEXT,), "{target} is locked by another restic: {words}"),
    (
        ("ciphertext verification failed", "does not match", "invalid data", "corrupt", "repository contains errors"),
        "{target} is damaged: {words}",
    ),
)


def explain_restic_error(output: str, target: str, password: str = "") -> str:
    """Return a readable error message for the output of a failed restic command."""
    text = _flatten_output(output)
    scheme = target.partition("/")[0]  # some patterns apply to only one kind of target
    lowercase = f"{scheme} {text}".lower()
    for patterns, template in _ERROR_EXPLANATIONS:
        if any(all(part in lowercase for part in pattern.split("&")) for pattern in patterns):
            mark = _MARK_HINT if password.startswith("\ufeff") else ""
            return template.format(target=target, words=_shorten_output(text), mark=mark)
    return f"{target}: {_shorten_output(text) or 'restic failed without a message'}"


def _shorten_output(output: str) -> str:
    if len(output) <= _MAX_OUTPUT_CHARS:
        return output
    return f"{output[: _MAX_OUTPUT_CHARS // 2]} … {output[-_MAX_OUTPUT_CHARS // 2 :]}"


def _flatten_output(output: str) -> str:
    """Join the messages in restic's output, some of which are JSON, into one line."""
    messages = []
    for line in output.splitlines():
        try:
            entry = json.loads(line)
        except ValueError:
            messages.append(line.strip())
            continue
        if isinstance(entry, dict) and (text := entry.get("message") or entry.get("error")):
            # Before version 0.17, restic names only the file that it could not read.
            messages.append(str(text.get("message") or entry.get("item", "") if isinstance(text, dict) else text))
    return " ".join(" ".join(messages).split())  # a line break would cut the message off when it is passed on
