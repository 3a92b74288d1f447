import process from "node:process";
import { toolHost } from "../../host/real/tool-host.ts";
import type { ToolRun } from "../io/tool-io.ts";
import { processIo } from "../io/process-io.ts";
import { withToolIo } from "../io/tool-process.ts";
import type { RunAdmin } from "./cluster-command.ts";

/** Runs commands on this process's streams. */

export const io = processIo();

/** Sets the process's exit code to the command's result. */
export async function setExitCode(run: Promise<number>): Promise<void> {
  process.exitCode = await run;
}

/** Runs a command that administers a cluster. */
export const administering: RunAdmin = (run) =>
  setExitCode(run({ ...io, host: toolHost(), terminal: process.stdout.isTTY ? process.stdout : undefined }));

/** Exits explicitly, because unread standard input would keep the process alive. */
export const streaming = async (run: ToolRun): Promise<void> => process.exit(await withToolIo(run));
