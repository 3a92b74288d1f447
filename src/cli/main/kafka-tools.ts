import process from "node:process";
import { exitIfLookingUp, skipLookupsAtExit } from "../../host/real/process/exit.ts";
import { mentionsSecret } from "../../lib/text/secrets.ts";
import { toolNamed, unknownClassMessage } from "../kafka/tools.ts";
import { processIo } from "../io/process-io.ts";

/** Kafka's client scripts as one program. The first argument is a tool's name, or the name of its class. */
const [name = "", ...argv] = process.argv.slice(2);
// The title replaces the arguments in the process list.
if (argv.some(mentionsSecret)) process.title = `odradek ${name}`;
const tool = toolNamed(name);
if (tool === undefined) {
  processIo().err(unknownClassMessage(name));
  process.exitCode = 1;
} else {
  skipLookupsAtExit();
  void tool.run(argv).finally(exitIfLookingUp);
}
