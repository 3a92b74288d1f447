import process from "node:process";
import { CommanderError } from "commander";
import { diagnoseOnSignal } from "../../run/local-cluster/signal-diagnosis.ts";
import { logStyleOf } from "../../host/real/log-settings.ts";
import { errorTolerantDestination, realLogger } from "../../host/real/log.ts";
import { exitIfLookingUp, skipLookupsAtExit } from "../../host/real/process/exit.ts";
import { toError } from "../../lib/error.ts";
import { ExitCode } from "../io/command-io.ts";
import { withoutAliases } from "../odradek/aliases.ts";
import { withLogsFile } from "../odradek/servers/deploy-commands.ts";
import { io, program } from "../odradek/program.ts";
import { reportFailure } from "../io/advice.ts";

/** The odradek command: runs a local cluster, and administers any cluster. */

/** These run until they are stopped, so runbooks send them the same signals as a server. */
const SERVICES = ["up", "console", "registry", "follow"];
const STDERR = 2;

skipLookupsAtExit();
program
  .hook("preAction", (_program, command) => {
    if (!SERVICES.includes(command.name())) return;
    const style = logStyleOf({ JOURNAL_STREAM: process.env["JOURNAL_STREAM"] }, STDERR);
    diagnoseOnSignal(realLogger({ level: "info", style, destination: errorTolerantDestination(STDERR) }));
  })
  .parseAsync(withLogsFile([...process.argv.slice(0, 2), ...withoutAliases(program, process.argv.slice(2))]))
  .catch((thrown: unknown) => {
    if (thrown instanceof CommanderError) {
      // Commander has already printed the message.
      process.exitCode = thrown.exitCode === 0 ? ExitCode.ok : ExitCode.usage;
    } else {
      process.exitCode = reportFailure(io, toError(thrown));
    }
  })
  .finally(exitIfLookingUp);
