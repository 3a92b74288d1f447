import { spawnSync } from "node:child_process";
import { join } from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";

const moduleUrl = (path) => JSON.stringify(pathToFileURL(join(packageRoot, "dist/src/host/real", path)).href);

/** The limit does not apply to root, so root becomes nobody. */
const PROGRAM = `
  import { execFileSync } from "node:child_process";
  import { realThreads } from ${moduleUrl("threads.js")};
  import { program } from ${moduleUrl("sockets/send-job.js")};
  execFileSync("prlimit", ["--pid", String(process.pid), "--nproc=1"]);
  if (process.getuid() === 0) process.setuid(65534);
  realThreads().run(program, {}).catch((error) => console.log(error.code, error.message));`;

test.runIf(process.platform === "linux")("at the process limit, a job fails because its thread did not start", () => {
  const result = spawnSync(process.execPath, ["--input-type=module", "--eval", PROGRAM], { encoding: "utf8" });
  expect(result).toMatchObject({ status: 0, stdout: "ERR_THREAD a worker thread failed to start: EAGAIN\n" });
});
