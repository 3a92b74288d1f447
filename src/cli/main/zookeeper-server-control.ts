import process from "node:process";
import { exitIfLookingUp, skipLookupsAtExit } from "../../host/real/process/exit.ts";
import { toolHost } from "../../host/real/tool-host.ts";
import { fail } from "../server/process.ts";
import { processIo } from "../io/process-io.ts";
import { controlMember } from "../zookeeper/server-control.ts";

/** Run by zkServer.sh: COMMAND CONFIG-FILE START-SCRIPT */
const [command = "", configPath = "", startScript = ""] = process.argv.slice(2);
const io = { ...processIo(), host: toolHost() };
skipLookupsAtExit();
controlMember(command, { configPath, startScript, environment: process.env }, io)
  .then((code) => void (process.exitCode = code), fail)
  .finally(exitIfLookingUp);
