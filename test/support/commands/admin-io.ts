import type { AdminIo } from "../../../src/cli/connection/admin-session.ts";
import { commandIo } from "../../../src/cli/io/command-io.ts";
import type { Host } from "../../../src/host/host.ts";

/** Captures a command's output. */
export class PrintedIo implements AdminIo {
  readonly host: Host;
  stdout = "";
  stderr = "";
  readonly #io = commandIo({ write: (text) => (this.stdout += text) }, { write: (text) => (this.stderr += text) });
  readonly out = this.#io.out;
  readonly err = this.#io.err;
  readonly data = this.#io.data;

  constructor(host: Host) {
    this.host = host;
  }
}
