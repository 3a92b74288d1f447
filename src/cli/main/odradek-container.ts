import process from "node:process";
import { UsageError } from "../../lib/error.ts";
import { runContainer } from "../container/run.ts";
import { fail, runServer } from "../server/process.ts";

/** The image's command (docs/start/container.md). */
if (process.argv.length === 2) void runServer(runContainer);
else
  fail(
    new UsageError(
      "odradek-container takes no arguments: environment variables configure it (docs/start/container.md). " +
        'To restore a backup, start the container, and run "odradek restore" as a client',
    ),
  );
