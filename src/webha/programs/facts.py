"""The fact that reads the settings of a node's programs."""

import json
from typing import Any

from webha.ground import probe
from webha.ground.fact import Probe
from webha.ground.manifest import NODE_VALUES_FILE


class ProgramValues(Probe[dict[str, Any]]):
    """The deployed settings of each program on this node. It is empty if the file is missing or damaged."""

    def command(self) -> str:
        return probe.build_script({"program values": f"[ ! -e {NODE_VALUES_FILE} ] || cat {NODE_VALUES_FILE}"})

    def answer(self, answers: probe.Answers) -> dict[str, Any]:
        text = answers["program values"].text
        try:
            return {program: values for program, values in json.loads(text).items() if isinstance(values, dict)}
        except ValueError, AttributeError:
            return {}
