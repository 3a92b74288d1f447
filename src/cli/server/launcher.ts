import { closeSync, writeSync } from "node:fs";
import process from "node:process";
import { ignoreCodes } from "../../lib/error.ts";

const DESCRIPTOR_VARIABLE = "ODRADEK_LAUNCHER_FD";

/** With -daemon, bin/run-class waits for one message: "running", or why the server has failed. Later ones are dropped. */
export function tellLauncher(message: string): void {
  const given = process.env[DESCRIPTOR_VARIABLE];
  if (given === undefined) return;
  delete process.env[DESCRIPTOR_VARIABLE];
  const descriptor = Number(given);
  try {
    writeSync(descriptor, message);
  } catch (error) {
    // The launcher was interrupted.
    ignoreCodes("EPIPE")(error);
  }
  closeSync(descriptor);
}
