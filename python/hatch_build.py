"""Gives the wheel the version and the platform of the product that `npm run wheels` has put into it."""

import json
import os
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from hatchling.metadata.plugin.interface import MetadataHookInterface


class Version(MetadataHookInterface):
    def update(self, metadata: dict[str, Any]) -> None:
        manifest = Path(self.root, "src/odradek/_product/package.json")
        if not manifest.exists():
            raise RuntimeError("this folder lacks the product: run `npm run wheels`, and install a wheel from release/")
        metadata["version"] = json.loads(manifest.read_bytes())["version"]


class Platform(BuildHookInterface):  # type: ignore[type-arg]
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        build_data["tag"] = f"py3-none-{os.environ['WHEEL_PLATFORM_TAG']}"
        build_data["pure_python"] = False
