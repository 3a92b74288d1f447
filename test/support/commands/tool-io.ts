import type { ToolIo } from "../../../src/cli/io/tool-io.ts";
import type { Host } from "../../../src/host/host.ts";

/** The streams of a command that reads no input. `stdout` has one character per byte. */
export class PrintedToolIo implements ToolIo {
  readonly host: Host;
  stdout = "";
  stderr = "";
  readonly controller = new AbortController();
  readonly interrupt = this.controller.signal;
  readonly interactive = false;
  readonly input = (async function* (): AsyncGenerator<Buffer> {})();
  readonly output = {
    write: (bytes: Buffer): Promise<boolean> => {
      this.stdout += bytes.toString("latin1");
      return Promise.resolve(true);
    },
  };
  readonly err: ToolIo["err"] = (line) => void (this.stderr += `${String(line)}\n`);

  constructor(host: Host) {
    this.host = host;
  }
}
