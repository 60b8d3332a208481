"""Render the systemd units and drop-ins for glusterd and for the volume's mount."""

from pathlib import PurePosixPath

from webha.gluster import facts, manifest, state
from webha.ground import render
from webha.ground.manifest import UNIT_DIR, build_program_command
from webha.machine.logs import build_tmpfiles_command
from webha.machine.operations import File
from webha_node import protocol


def render_glusterd_files(brick: str) -> list[File]:
    """Return glusterd's drop-in, and the Python wrapper that it sets for geo-replication's helper."""
    return [
        File(manifest.GSYNCD_PYTHON, render.render("gluster/gsyncd-python.sh.j2"), mode="755"),
        File(
            manifest.GLUSTERD_DROP_IN,
            render.render(
                "gluster/glusterd.service.conf.j2",
                brick_mounts=[
                    state.get_mount_unit_name(str(path)) for path in (brick, *PurePosixPath(brick).parents[:-1])
                ],
                secure=facts.SECURE_ACCESS_PATH,
                management=facts.RUNNING_MANAGEMENT_TLS_PATH,
                logs=build_tmpfiles_command(manifest.TMPFILES_PATH),
                check_age=protocol.CheckBrickAge().encode(),
                program=build_program_command(protocol.CheckBrickAge.program),
                outdated=facts.OUTDATED_MARKER_PATH,
                python=manifest.GSYNCD_PYTHON,
            ),
        ),
    ]


def render_mount_unit(volume: str, root: str, options: str) -> File:
    """Return the unit that mounts ``volume`` at ``root`` with the mount ``options``."""
    return File(
        f"{UNIT_DIR}/{state.get_mount_unit_name(root)}",
        render.render("gluster/docroot.mount.j2", volume=volume, root=root, options=options),
        at_boot=True,
    )


def render_mount_recovery_units(rights: object) -> list[File]:
    """Return the service that restores a lost mount, and its timer. ``rights`` are the service's privileges."""
    return [
        File(
            f"{UNIT_DIR}/{manifest.KEEPER_SERVICE}",
            render.render(
                "gluster/webha-docroot.service.j2", program=build_program_command("docroot-keeper"), rights=rights
            ),
        ),
        File(f"{UNIT_DIR}/{manifest.KEEPER_TIMER}", render.render("gluster/webha-docroot.timer.j2"), at_boot=True),
    ]
