"""The records of the layer table."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from webha.ground.manifest import Component
from webha.ground.ports import Port
from webha.settings.schema import Settings


@dataclass(frozen=True, kw_only=True)
class Step:
    """A step of deploy.py."""

    task: str | None  # the file in tasks/; None if another step includes it
    needs_site: bool = False  # a restore runs the step only after it has restored the site's data


@dataclass(frozen=True, kw_only=True)
class Layer(Step):
    """A component of the cluster: a step that installs something which the status checks and a reset removes."""

    name: str  # as the status and tasks/reset.py show it
    is_enabled: Callable[[Settings], bool] = lambda _: True
    packages: Callable[[Settings], Iterable[str]] | None = None  # needed even while disabled, to purge them
    ports: Callable[[Settings], Iterable[Port]] = lambda _: ()
    parts: Callable[[int], Iterable[Component]] = lambda _: ()  # by Debian release, in the order of their removal
    daemons: tuple[str, ...] = ()  # units that must run and start at boot
    boot_units: tuple[str, ...] = ()  # units that must start at boot; the layer's own check knows if they work
    has_status: bool = True  # a layer without a check in webha.status.decisions is judged by its daemons
    # Optional layers that this layer's task installs. The status and a reset count them under this layer's name.
    sublayers: tuple[Layer, ...] = ()

    def list_packages(self, data: Settings) -> tuple[str, ...]:
        """Return the packages of this layer and of its enabled sublayers."""
        packages = list(self.packages(data)) if self.packages else []
        for sublayer in self.sublayers:
            if sublayer.is_enabled(data):
                packages += sublayer.list_packages(data)
        return tuple(dict.fromkeys(packages))

    def list_ports(self, data: Settings) -> list[Port]:
        """Return the ports of this layer and of its sublayers. A disabled layer has none."""
        if not self.is_enabled(data):
            return []
        ports = list(self.ports(data))
        for sublayer in self.sublayers:
            ports += sublayer.list_ports(data)
        return ports

    def list_parts(self, debian: int) -> tuple[Component, ...]:
        """Return the parts of all sublayers and of this layer, in the order of their removal."""
        parts: list[Component] = []
        for sublayer in self.sublayers:
            parts += sublayer.list_parts(debian)
        return (*parts, *self.parts(debian))
