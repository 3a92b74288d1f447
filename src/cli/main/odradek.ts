import process from "node:process";
import { CommanderError } from "commander";
import { exitIfLookingUp, skipLookupsAtExit } from "../../host/real/process/exit.ts";
import { toError } from "../../lib/error.ts";
import { reportFailure } from "../io/advice.ts";
import { ExitCode } from "../io/command-io.ts";
import { processIo } from "../io/process-io.ts";
import { withLogsFile, withoutAliases } from "../odradek/aliases.ts";
import { emptyProgram, VERSION_FLAGS } from "../odradek/program.ts";

/** The odradek command: runs a local cluster, and administers any cluster. */

/** These run until they are stopped, so runbooks send them the same signals as a server. */
const SERVICES = ["up", "console", "registry", "follow"];

const io = processIo();

async function main(): Promise<void> {
  const words = process.argv.slice(2);
  const [first = ""] = words;
  const program = emptyProgram(io).hook("preAction", async (_program, command) => {
    if (SERVICES.includes(command.name())) (await import("../odradek/service-signals.ts")).diagnoseService();
  });
  if (!VERSION_FLAGS.includes(first)) await (await import("../odradek/commands.ts")).addCommands(program, first);
  await program.parseAsync(withLogsFile([...process.argv.slice(0, 2), ...withoutAliases(program, words)]));
}

skipLookupsAtExit();
main()
  .catch((thrown: unknown) => {
    if (thrown instanceof CommanderError) {
      // Commander has already printed the message.
      process.exitCode = thrown.exitCode === 0 ? ExitCode.ok : ExitCode.usage;
    } else {
      process.exitCode = reportFailure(io, toError(thrown));
    }
  })
  .finally(exitIfLookingUp);
