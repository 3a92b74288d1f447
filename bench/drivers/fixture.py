"""A pytest file for one round of the case kit-python. It prints its figures as a line of JSON."""

import json
import subprocess
import sys
import time
from contextlib import contextmanager
from importlib.util import find_spec
from pathlib import Path

figures = {}


@contextmanager
def timed(name):
    began = time.perf_counter()
    yield
    figures[name] = (time.perf_counter() - began) * 1000


def test_idle_plugin(tmp_path):
    (tmp_path / "test_empty.py").write_text("def test_empty(): pass")
    for name, options in [("warmUpMs", []), ("withMs", []), ("withoutMs", ["-p", "no:odradek"])]:
        with timed(name):
            subprocess.run([sys.executable, "-m", "pytest", *options], cwd=tmp_path, check=True, capture_output=True)


def test_up():
    # Without the wheel's launcher, whose own start would flatter the fixture. The import is left to the fixture too.
    product = Path(find_spec("odradek").origin).parent / "_product"
    command = [product / "runtime/bin/node", product / "bin/odradek", "up", "--ephemeral", "--json"]
    with timed("upMs"):
        up = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert up.stdout.readline()
    up.communicate()


def test_fixture(request):
    with timed("startMs"):
        cluster = request.getfixturevalue("odradek_session_cluster")
    with timed("firstResetMs"):
        cluster.reset()
    cluster.create_topic("orders", partitions=3)
    cluster.produce("orders", "record")
    with timed("resetMs"):
        cluster.reset()
    print(json.dumps(figures))
