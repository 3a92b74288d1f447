import type { Timers } from "../../host/clock.ts";
import { within } from "../../host/wait.ts";
import { errorCode } from "../../lib/error.ts";
import type { Step } from "../znodes/requests.ts";
import { isOutage, type ZooKeeperSession } from "../znodes/zookeeper-session.ts";

/** How long a scrape waits for ZooKeeper. */
const WAIT_MS_MAX = 500;

/**
 * A family's `prepare`, which passes the result of `step` to `onResult`. Every broker reads ZooKeeper when it is scraped, so there
 * is no watch to renew and no role to hand over. While ZooKeeper does not respond, the values stay as they were.
 * The step must not sync, which would make the broker's own requests wait for ZooKeeper's leader.
 */
export function readOnScrape<T>(
  timers: Timers,
  zookeeper: ZooKeeperSession,
  step: () => Step<T>,
  onResult: (result: T) => void,
): () => Promise<unknown> {
  let reading: Promise<unknown> | undefined;
  const read = async (): Promise<void> => {
    try {
      onResult(await zookeeper.run(step()));
    } catch (error) {
      if (!isOutage(error) && errorCode(error) !== "ERR_ZNODE") throw error;
    } finally {
      reading = undefined;
    }
  };
  // Scrapes share one request and its time limit, so an outage delays only the first of them.
  return () => (reading ??= within(timers, WAIT_MS_MAX, read()));
}
