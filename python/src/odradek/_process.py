"""Runs `odradek up --ephemeral`, which stops its nodes and removes their files when its standard input closes."""

import atexit
import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
from collections.abc import Sequence
from typing import Any

from ._errors import OdradekError
from ._runtime import cannot_run, odradek_command

_STOP_SECONDS_MAX = 60
_ERROR_BYTES_MAX = 16 * 1024
_EXIT_CODE_USAGE = 2

# Signals for the tests' process group must not reach the command: it has to outlive them to clean up.
if sys.platform == "win32":
    _OWN_GROUP: dict[str, Any] = {"creationflags": subprocess.CREATE_NEW_PROCESS_GROUP}
else:
    _OWN_GROUP: dict[str, Any] = {"start_new_session": True}

_owned: set[UpProcess] = set()
# Keeps another thread from forking while a new pipe is not yet in `_owned`.
_spawning = threading.RLock()


class UpProcess:
    def __init__(self, arguments: Sequence[str], *, is_temporary: bool) -> None:
        command = [*odradek_command(), "up", "--ephemeral", "--faults", "--json", *arguments]
        self._is_temporary = is_temporary
        self._ready: dict[str, Any] | None = None
        # Unlike a pipe, a file needs no reader. This one disappears with the last process that has it open.
        self._errors = tempfile.TemporaryFile("a+b", buffering=0)  # noqa: SIM115
        with _spawning:
            try:
                self._child = subprocess.Popen(
                    command,
                    # The tests may remove their working directory, and a node cannot start without one.
                    cwd=os.path.dirname(__file__),
                    bufsize=0,
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    stderr=self._errors,
                    **_OWN_GROUP,
                )
            except OSError as error:
                self._errors.close()
                raise cannot_run(command[0], error) from None
            _owned.add(self)

    @property
    def is_owned(self) -> bool:
        """False after `stop`, and in a forked child."""
        return self in _owned

    def wait_until_ready(self, timeout_ms: int) -> dict[str, Any]:
        """Returns the fields of the ready line."""
        # Windows cannot read a pipe with a timeout.
        reader = threading.Thread(target=self._read_ready_line, daemon=True)
        reader.start()
        reader.join(timeout_ms / 1000)
        if reader.is_alive():
            # As it ends, the command prints the nodes' last log lines.
            self._end()
            raise self.failure("ERR_TIMEOUT", f"the cluster was not ready after {timeout_ms} ms (timeout_ms)")
        if self._ready is not None:
            return self._ready
        status = self._wait_or_kill()
        code = "ERR_USAGE" if status == _EXIT_CODE_USAGE else "ERR_NODE"
        raise self.failure(code, f"the cluster did not start (exit code {status})")

    def failure(self, code: str, message: str) -> OdradekError:
        """An error that ends with what the command has written to its standard error."""
        if self._errors.closed:
            return OdradekError(code, message)
        self._errors.seek(max(0, self._errors.seek(0, os.SEEK_END) - _ERROR_BYTES_MAX))
        output = self._errors.read().decode(errors="replace").strip()
        return OdradekError(code, f"{message}: {output}" if output else message)

    def stop(self) -> None:
        if not self.is_owned:
            return
        self.release()
        has_cleaned_up = self._end() == 0
        self._errors.close()
        if self._is_temporary and self._ready is not None and not has_cleaned_up:
            shutil.rmtree(self._ready["directory"], ignore_errors=True)

    def release(self) -> None:
        """Closes this process's end of the pipe."""
        assert self._child.stdin is not None
        self._child.stdin.close()
        _owned.discard(self)

    def _read_ready_line(self) -> None:
        assert self._child.stdout is not None
        with self._child.stdout as output:
            # A module that NODE_OPTIONS preloads may print other lines first.
            self._ready = next((json.loads(line) for line in output if b'"readyMs"' in line), None)

    def _end(self) -> int:
        assert self._child.stdin is not None
        self._child.stdin.close()
        # A fork by native code may still hold the pipe. On Windows, this call would kill the command.
        if sys.platform != "win32":
            self._child.terminate()
        return self._wait_or_kill()

    def _wait_or_kill(self) -> int:
        try:
            return self._child.wait(_STOP_SECONDS_MAX)
        except subprocess.TimeoutExpired:
            self._child.kill()
            return self._child.wait()


@atexit.register
def _stop_all() -> None:
    for process in list(_owned):
        process.stop()


def _release_all_in_child() -> None:
    """A forked child may use the clusters, but must neither keep them alive nor stop them."""
    _spawning.release()
    for process in list(_owned):
        process.release()


if sys.platform != "win32":
    os.register_at_fork(
        before=_spawning.acquire, after_in_parent=_spawning.release, after_in_child=_release_all_in_child
    )
