import process from "node:process";
import { UsageError } from "../../lib/error.ts";
import { runContainer } from "../container/run.ts";
import { fail, runServer } from "../server/process.ts";

/** The image's command (docs/start/container.md). */
if (process.argv.length > 2)
  fail(
    new UsageError(
      "odradek-container takes no arguments: environment variables configure it (docs/start/container.md)",
    ),
  );
void runServer(runContainer);
