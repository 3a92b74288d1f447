"""However a program ends, no process and no file of its cluster is left."""

import os
import signal
import subprocess
import sys
import time
from contextlib import contextmanager, suppress

import psutil
import pytest

START = """
import ctypes, multiprocessing, os, sys, time, odradek
cluster = odradek.start_cluster(nodes=1, registry=True)
cluster.inject("Fetch", delay_ms=1)
"""
WAIT = "\nprint('waiting', flush=True); sys.stdin.readline()\n"
WAITING_TEST = """
import time
def test_waits(odradek_cluster):
    print("waiting", flush=True)
    time.sleep(600)
"""


def wait_for(condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def has_ended(process):
    try:
        return process.status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


def cluster_processes(program):
    return [child for child in psutil.Process(program.pid).children(recursive=True) if child.exe().endswith("/node")]


@contextmanager
def leaving_nothing(directory, *arguments, is_ready=True):
    """Runs Python until it has a cluster. After the block, that cluster must disappear."""
    temporary = directory / "tmp"
    temporary.mkdir()
    with subprocess.Popen(
        [sys.executable, *arguments],
        cwd=directory,
        env={**os.environ, "TMPDIR": str(temporary)},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        start_new_session=True,
    ) as program:
        try:
            if is_ready:
                assert any(b"waiting" in line for line in program.stdout)
            wait_for(lambda: any(temporary.glob("odradek-*")))
            processes = cluster_processes(program)
            assert processes
            yield program
            wait_for(lambda: all(map(has_ended, processes)))
            assert list(temporary.iterdir()) == []
        finally:
            with suppress(ProcessLookupError):
                os.killpg(program.pid, signal.SIGKILL)


@pytest.mark.parametrize("is_ready", [False, True])
@pytest.mark.parametrize("name", ["SIGINT", "SIGKILL"])
def test_a_signal_to_the_process_group_of_pytest(tmp_path, name, is_ready):
    (tmp_path / "test_waits.py").write_text(WAITING_TEST)
    with leaving_nothing(tmp_path, "-m", "pytest", "-qs", is_ready=is_ready) as program:
        os.killpg(program.pid, signal.Signals[name])


def test_a_forked_child_outlives_its_killed_parent(tmp_path):
    fork = "multiprocessing.get_context('fork').Process(target=time.sleep, args=[600]).start()"
    with leaving_nothing(tmp_path, "-c", START + fork + WAIT) as program:
        program.kill()


def test_a_native_fork_holds_the_pipe_at_exit(tmp_path):
    fork = "if ctypes.PyDLL(None).fork() == 0: time.sleep(600)"
    with leaving_nothing(tmp_path, "-c", START + fork + WAIT) as program:
        program.stdin.close()


def test_a_forked_child_uses_the_cluster_and_does_not_close_it(tmp_path):
    fork = """
if os.fork() == 0:
    with cluster:
        cluster.produce("orders", "from the child")
    sys.exit()
os.wait()
assert cluster.consume("orders")[0].value == "from the child"
"""
    with leaving_nothing(tmp_path, "-c", START + fork + WAIT) as program:
        program.stdin.close()
        assert program.wait() == 0
