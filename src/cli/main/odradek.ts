import process from "node:process";
import { CommanderError } from "commander";
import { exitIfLookingUp, skipLookupsAtExit } from "../../host/real/process/exit.ts";
import { toError } from "../../lib/error.ts";
import { ExitCode } from "../io/command-io.ts";
import { withLogsFile } from "../odradek/servers/deploy-commands.ts";
import { io, program } from "../odradek/program.ts";
import { reportFailure } from "../io/advice.ts";

/** The odradek command: runs a local cluster, and administers any cluster. */

skipLookupsAtExit();
program
  .parseAsync(withLogsFile(process.argv))
  .catch((thrown: unknown) => {
    if (thrown instanceof CommanderError) {
      // Commander has already printed the message.
      process.exitCode = thrown.exitCode === 0 ? ExitCode.ok : ExitCode.usage;
    } else {
      process.exitCode = reportFailure(io, toError(thrown));
    }
  })
  .finally(exitIfLookingUp);
