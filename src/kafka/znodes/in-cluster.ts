import { OperationalError } from "../../lib/error.ts";
import { findClusterId } from "./operations.ts";
import type { Step } from "./requests.ts";

/** Runs `step` only if the ensemble is that of the brokers. */
export function* inCluster<T>(clusterId: string | null, step: Step<T>): Step<T> {
  const found = yield* findClusterId();
  if (found === clusterId) return yield* step;
  throw new OperationalError(
    "ERR_ZOOKEEPER",
    `ZooKeeper holds ${found === undefined ? "no cluster" : `cluster ${found}`}, but the brokers are of cluster ` +
      `${clusterId}. Check --zookeeper and its chroot`,
  );
}
