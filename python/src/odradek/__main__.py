"""The `odradek` command."""

import os
import signal
import subprocess
import sys
from typing import NoReturn

from ._runtime import cannot_run, odradek_command


def main() -> NoReturn:
    command = [*odradek_command(), *sys.argv[1:]]
    try:
        if sys.platform == "win32":
            # Windows cannot replace a process. The child gets Ctrl-C from the console, and decides when to exit.
            for number in (signal.SIGINT, signal.SIGBREAK):
                signal.signal(number, lambda *_: None)
            sys.exit(subprocess.call(command))
        os.execv(command[0], command)
    except OSError as error:
        sys.exit(str(cannot_run(command[0], error)))


if __name__ == "__main__":
    main()
