import process from "node:process";
import { exitIfLookingUp, skipLookupsAtExit } from "../../host/real/process/exit.ts";
import { fail, usage } from "../server/process.ts";
import { parseShellArguments } from "../zookeeper/arguments.ts";
import { runShellProcess } from "../zookeeper/terminal.ts";

/** zookeeper-shell.sh host:port[/path] [-timeout ms] [command [argument]...] */
async function main(argv: readonly string[]): Promise<number> {
  if (argv.length === 0) throw usage("zookeeper-shell.sh zookeeper_host:port[/path] [args...]");
  return runShellProcess({ ...parseShellArguments(argv), banner: true });
}

skipLookupsAtExit();
main(process.argv.slice(2))
  .then((code) => void (process.exitCode = code), fail)
  .finally(exitIfLookingUp);
