"""These tests need an installed wheel. test/install/wheel.test.ts builds one and runs them."""

import pytest

from odradek import Topic

pytest_plugins = ["pytester"]


@pytest.fixture(scope="session")
def odradek_options():
    return {
        "topics": ["orders", Topic("small", config={"max.message.bytes": 200, "retention.ms": 2**63 - 1})],
        "settings": {"auto.create.topics.enable": False, "offsets.topic.num.partitions": 1},
        "registry": True,
    }
