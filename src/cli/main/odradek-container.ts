import process from "node:process";
import { UsageError } from "../../lib/error.ts";
import { runOfflineCommand } from "../container/offline-command.ts";
import { runContainer } from "../container/run.ts";
import { fail, runServer } from "../server/process.ts";

/** The image's command (docs/start/container.md). */
const words = process.argv.slice(2);
const isOfflineRestore = words[0] === "restore" && words.includes("--keep-offsets");
if (words.length === 0) void runServer(runContainer);
else if (isOfflineRestore) runOfflineCommand(words).then((code) => process.exit(code), fail);
else
  fail(
    new UsageError(
      'odradek-container takes no arguments, other than "restore DIRECTORY --keep-offsets": ' +
        "environment variables configure it (docs/start/container.md)",
    ),
  );
