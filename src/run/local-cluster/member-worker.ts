import process from "node:process";
import { parentPort, workerData } from "node:worker_threads";
import { realHost } from "../../host/real/host.ts";
import { logLevelOf } from "../../host/real/log-settings.ts";
import { must } from "../../lib/assert.ts";
import { errorCode, errorText, toError } from "../../lib/error.ts";
import { printable } from "../../lib/text/printable.ts";
import { startMemberInThisThread } from "./member-in-this-thread.ts";
import type { MemberCommand, MemberThreadOptions, MemberReport } from "./member-thread.ts";

/** The thread of `MemberThread`. It ends with 0 after a stop, with 1 where the member could not start or stop. */
const port = must(parentPort, "the thread that started this one");
const { logStyle, faults, ...options } = workerData as MemberThreadOptions;

function report(said: MemberReport): void {
  port.postMessage(said);
}

function fail(thrown: unknown): void {
  const error = toError(thrown);
  report({ kind: "failed", code: errorCode(error), message: printable(errorText(error)) });
  process.exitCode = 1;
  port.close();
}

async function start(): Promise<void> {
  const real = realHost({
    logLevel: logLevelOf(process.env),
    ...(logStyle && { logStyle }),
    dedicatedSyncThread: true,
  });
  const faulty = faults && new (await import("./faults/faulty-host.ts")).FaultyHost(real, faults);
  const member = await startMemberInThisThread(faulty?.host ?? real, options);
  const observe = async (): Promise<void> => {
    const { unready, families } = await member.observe();
    report({
      kind: "observed",
      unready,
      families: families.map((family) => ({
        name: family.name,
        type: family.type,
        help: family.help,
        lines: [...family.lines()],
      })),
    });
  };
  const stop = async (): Promise<void> => {
    await member.close();
    report({ kind: "stopped" });
    process.exit(0);
  };
  port.on("message", (command: MemberCommand) => {
    if (typeof command === "string") return void (command === "observe" ? observe() : stop()).catch(fail);
    faulty?.set(command);
    report({ kind: "faults set" });
  });
  report({ kind: "listening" });
}

start().catch(fail);
