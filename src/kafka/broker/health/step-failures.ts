import { Condition } from "../../../host/condition.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { isOperational, toError } from "../../../lib/error.ts";
import { isOutage } from "../../znodes/zookeeper-session.ts";

/** Logs the failed ZooKeeper steps of demotion. A step may be repeated at every tick, so the lines slow down. */
export class StepFailures {
  readonly #condition: Condition;

  constructor(host: Pick<Host, "clock" | "timers">, log: Logger) {
    this.#condition = new Condition(host, log, { lasting: true, recurring: true });
  }

  /** For a `catch`. A bug is thrown again. */
  readonly report = (error: unknown): undefined => {
    if (!isOperational(error)) throw error;
    // The broker already logs that it has lost ZooKeeper.
    if (isOutage(error)) return undefined;
    this.#condition.holds(() => ({
      message: "Failed to read or write a znode for failover",
      reason: toError(error).message,
      action: "Check the znode's content and ACL. Until then, a broker with a fault may keep its roles",
    }));
    return undefined;
  };

  close(): void {
    this.#condition.close();
  }
}
