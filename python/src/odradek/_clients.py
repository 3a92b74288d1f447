"""The options with which Python's Kafka clients log in to a secure cluster."""

import ssl
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any


@dataclass(frozen=True)
class ClientFiles:
    """The paths of a secure cluster's client files. All but `ca` log in as the super user admin."""

    java: str
    java_application: str
    librdkafka: str
    kafkajs: str
    ca: str


def decode_client_files(paths: Mapping[str, str]) -> ClientFiles:
    return ClientFiles(paths["java"], paths["javaApplication"], paths["librdkafka"], paths["kafkajs"], paths["ca"])


def librdkafka_login(files: ClientFiles) -> dict[str, str]:
    lines = Path(files.librdkafka).read_text("utf-8").splitlines()
    return dict(line.split("=", 1) for line in lines if line.startswith(("security.", "sasl.", "ssl.")))


def keyword_login(files: ClientFiles) -> dict[str, Any]:
    """kafka-python and aiokafka take the same keywords."""
    login = librdkafka_login(files)
    return {
        "security_protocol": login["security.protocol"],
        "sasl_mechanism": login["sasl.mechanism"],
        "sasl_plain_username": login["sasl.username"],
        "sasl_plain_password": login["sasl.password"],
        "ssl_context": ssl.create_default_context(cafile=files.ca),
    }
