import { runningCluster, UNIDENTIFIED_REASON } from "../../../run/local-cluster/cluster-lock.ts";
import { realTimers } from "../../../host/real/clock.ts";
import { absolutePath } from "../../../host/real/system.ts";
import { KILL_COMMAND, terminate } from "../../../host/real/process/terminate.ts";
import { sleep } from "../../../host/wait.ts";
import { OperationalError } from "../../../lib/error.ts";
import { ExitCode, type CommandIo } from "../../io/command-io.ts";

const STOP_MS_MAX = 60_000;
const POLL_MS = 50;

/** Stops the cluster of a directory cleanly. Succeeds if none is running. */
export async function down(options: { readonly dir: string }, io: CommandIo): Promise<number> {
  const directory = absolutePath(options.dir);
  const running = await runningCluster(directory);
  if (running === undefined) {
    io.out(`no cluster is running in ${directory}`);
    return ExitCode.ok;
  }
  if (running.pid === undefined)
    throw new OperationalError(
      "ERR_STOP",
      `cannot stop the cluster in ${directory}: ${UNIDENTIFIED_REASON}. Run odradek down where the cluster was started, as the same user`,
    );
  await terminate(running.pid);
  const untilMs = performance.now() + STOP_MS_MAX;
  // Compare process ids, because another supervisor may have started since.
  while ((await runningCluster(directory))?.pid === running.pid) {
    if (performance.now() > untilMs)
      throw new OperationalError(
        "ERR_STOP",
        `process ${running.pid} did not stop within ${STOP_MS_MAX / 1000} s: ` +
          `see ${directory}/odradek.log, or end it with ${KILL_COMMAND} ${running.pid}`,
      );
    await sleep(realTimers(), POLL_MS);
  }
  io.out(`stopped the cluster in ${directory}`);
  return ExitCode.ok;
}
