import fs from "node:fs";
import process from "node:process";
import { isatty } from "node:tty";
import { reservePorts, type ReservedPorts } from "../../../cluster/kit/free-ports.ts";
import { removeAbandonedDirectories, TemporaryDirectory } from "../../../cluster/kit/temporary-directory.ts";
import { checkSystem } from "../../../cluster/system.ts";
import type { CommandIo } from "../../io/command-io.ts";
import { up, type UpOptions } from "./up.ts";

/** Runs `up` on free ports and in a temporary directory, until its standard input closes or a signal arrives. */
export async function upEphemeral(options: UpOptions, io: CommandIo): Promise<number> {
  checkSystem();
  const swept = removeAbandonedDirectories();
  const directory = new TemporaryDirectory();
  const input = watchInput(io);
  let ports: ReservedPorts | undefined;
  try {
    ports = await reservePorts(options.nodes);
    const placed = { ...ports.flags, consolePort: 0, ...options, dir: directory.path, until: input.closed };
    return await up(placed, io);
  } finally {
    input.stop();
    await Promise.all([ports?.release(), directory.remove(), swept]);
  }
}

/** The kernel closes a pipe when its writer dies, so even a test run that is killed leaves no cluster behind. */
function watchInput(io: CommandIo): { readonly closed: AbortSignal; stop(): void } {
  const closing = new AbortController();
  // A shell gives /dev/null to a background job, which is stopped if it reads from a terminal.
  if (fs.fstatSync(0).isCharacterDevice()) {
    if (!isatty(0)) io.err("standard input is not a pipe, so the cluster runs until it gets SIGINT or SIGTERM");
    return { closed: closing.signal, stop: () => undefined };
  }
  for (const event of ["end", "error"]) process.stdin.on(event, () => closing.abort());
  process.stdin.resume();
  return { closed: closing.signal, stop: () => void process.stdin.destroy() };
}
