import type { Timers } from "../../../host/clock.ts";
import { within } from "../../../host/wait.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { paths } from "../../znodes/paths.ts";
import { sendOne, ZkCode } from "../../znodes/requests.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

/** Longer than a client without any response takes to count as stalled. */
const WAIT_MS_MAX = 2500;

/** Whether ZooKeeper commits a transaction that changes nothing. Unlike a read or a sync, that needs a quorum's disks. */
export async function commitsTransactions(timers: Timers, zookeeper: ZooKeeperSession): Promise<boolean> {
  const check = sendOne({ op: "multi", ops: [{ op: "check", path: paths.controller, version: -1 }] });
  const commits = zookeeper
    .run(check)
    .catch(ignoreOperational)
    .then((reply) => reply?.code === ZkCode.OK);
  // On the controller, the check waits behind its other requests, whose responses then show the progress.
  return (await within(timers, WAIT_MS_MAX, commits)) ?? !zookeeper.client.isStalled;
}
