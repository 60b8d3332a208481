"""Files of the site that lie on one node alone: after a failover they are missing, and no restore point has them."""

from dataclasses import dataclass
from shlex import quote

from webha.ground.forms import AsJson
from webha_node.site import layout
from webha_node.site.apps import APPS
from webha_node.site.webroot import FOLDERS, link

# Drupal's folders for uploads, as its settings name them: relative to the folder that is served.
SETTINGS = "file_private_path file_public_path"
# What all nodes may have at the same path: shares, and the volume itself.
_SHARED = "nfs|nfs4|cifs|smb3|ceph|fuse.*|ocfs2|gfs2|lustre|glusterfs|9p|virtiofs"
_QUESTION = r"""
root={root}; cd "$root" || exit 1
say() {{
  leads=$(readlink -m -- "$3"); case $leads/ in "$root"/*) return;; esac
  there=$leads; while [ ! -e "$there" ]; do there=$(dirname -- "$there"); done
  case $(findmnt -n -o FSTYPE -T "$there" | tail -n 1) in {shared}) return;; esac
  printf '%s\t%s\t%s\n' "$1" "$2" "$leads"
}}
for one in {uploads} sites/*/files sites/*/private sites/*/files/private; do [ ! -L "$one" ] || say link "$one" "$one"; done
cd "$(readlink -m -- {served})" || exit 1
for file in "$root"/sites/*/settings*.php; do
  for name in {settings}; do
    path=$(sed -nE "s/^[[:space:]]*[$]settings\[.$name.\][[:space:]]*=[[:space:]]*.([A-Za-z0-9_.\/-]+).;.*/\1/p" "$file" 2>/dev/null | tail -n 1)
    [ -z "$path" ] || say "$name" "$file" "$path"
  done
done
release=$(readlink "$root/{current}" | sed -n 's#^\({local}/[^/]*\).*#\1#p')
{{
  find {local}/{folders} -mindepth 2 -maxdepth 2 ! -type l
  [ ! -e "$release.json" ] || find "$release" -mindepth 1 ! -type d ! -type l -cnewer "$release.json"
}} 2>/dev/null | tr '\t' ' ' | head -n 1 | sed 's/^/code\t\t/'
"""


@dataclass(frozen=True)
class Astray(AsJson):
    """A folder of the site that leads off the volume. ``kind``: ``link``, ``code`` (a file that is not the release's), or the setting that names it; ``where``: the link, or the file of the setting."""

    kind: str
    where: str
    leads: str


def question(root: str, served: str = str(link())) -> str:
    """Return the shell that looks at the known places, and no further: it costs the volume a few looks."""
    uploads = " ".join(dict.fromkeys(app.uploads for app in APPS.values()))
    return _QUESTION.format(
        root=quote(root),
        shared=_SHARED,
        uploads=uploads,
        served=quote(served),
        settings=SETTINGS,
        current=layout.CURRENT,
        local=layout.LOCAL,
        folders=FOLDERS,
    )


def astray(answer: str) -> tuple[Astray, ...]:
    """Read what :func:`question` printed. Raises ValueError for what is none of it."""
    found = []
    for line in dict.fromkeys(filter(None, answer.splitlines())):
        kind, where, leads = line.split("\t")
        found.append(Astray(kind, where, leads))
    return tuple(found)


def sentences(found: tuple[Astray, ...], root: str) -> list[str]:
    """Return a line for each, with what brings it onto the volume."""
    lost = "which each node has for itself: after a failover those files are missing, and no restore point has them"
    lines = []
    for one in found:
        if one.kind == "link":
            mend = f"cd {root} && rm {one.where} && cp -a {one.leads} {one.where}"
            lines.append(f"{one.where} leads to {one.leads}, {lost}: on the node that has them, {mend}")
        elif one.kind != "code":
            lines.append(
                f"{one.kind} is {one.leads}, {lost}: copy them to {root}/sites/default/private (cp -a), and name "
                f"'sites/default/private' in {one.where}"
            )
    return lines


def describe_changed_code(found: tuple[Astray, ...]) -> list[str]:
    """Return a sentence if a file was added to or changed in this node's copy of the release."""
    return [
        f"its code differs from the release, so the other nodes serve something else ({entry.leads}): "
        "put the change into site_source and run tasks/site.py (docs/sites.md, Modules and drush)"
        for entry in found
        if entry.kind == "code"
    ]
