import { decodeClosed, encodeClosed, withLostRecords } from "../../marks/closed.ts";
import { STANDBY_CONFIG } from "../../marks/standby.ts";
import type { Address } from "../../../lib/network/address.ts";
import { ignoreCodes, ignoreOperational, isOperational } from "../../../lib/error.ts";
import type { Link } from "../../client/connection/peer-link.ts";
import { partitionName } from "../../log/files/names.ts";
import type { LogManager } from "../../log/manager/log-manager.ts";
import { hasConsent, withPendingLoss } from "../../loss/loss.ts";
import type { RepairCluster } from "../../replication/repair/context.ts";
import { readEarlierIsrs, type EarlierIsr } from "../../znodes/earlier-isrs.ts";
import { changeLossRecords, readLossRecords } from "../../znodes/loss.ts";
import { announceLogDirFailure, changeConfig } from "../../znodes/operations.ts";
import type { Step } from "../../znodes/requests.ts";
import { addressOf } from "../metadata/endpoints.ts";
import type { StartupContext } from "./context.ts";
import { openControlLink } from "./links.ts";

/** For the logs that are damaged or may be missing. Call before the broker registers. */
export async function readIsrsForRepairs(
  { brokerId, zookeeper }: StartupContext,
  logs: Pick<LogManager, "logs" | "hasMissingLogs">,
  mayLackLogs: boolean,
): Promise<readonly EarlierIsr[]> {
  const damaged = [...logs.logs].filter(({ damage }) => damage !== undefined);
  const step = readEarlierIsrs(brokerId, mayLackLogs || logs.hasMissingLogs ? "all" : damaged);
  return (await zookeeper.run(step).catch(ignoreCodes("ERR_ZNODE"))) ?? [];
}

/** Connects repairs to the metadata, the other brokers and the controller. */
export function createRepairCluster(context: StartupContext, earlier: readonly EarlierIsr[]): RepairCluster {
  const { log, brokerId, config, metadata, zookeeper, zookeeperTasks } = context;
  const links = new Map<number, Link>();
  const earlierIsrs = new Map(earlier.map(({ topic, partition, isr }) => [partitionName(topic, partition), isr]));
  let notifying = false;
  let wanted = false;
  const notify = async (): Promise<void> => {
    while (wanted) {
      wanted = false;
      await zookeeper.run(announceLogDirFailure(brokerId)).catch((error: unknown) => {
        if (!isOperational(error)) throw error;
        log.warn("Failed to notify the controller of a repair; retrying", { error });
      });
    }
    notifying = false;
  };
  /** Undefined if ZooKeeper is unavailable. The repair tries again. */
  const attempt = <T>(step: Step<T>): Promise<{ readonly result: T } | undefined> =>
    zookeeper.run(step, { unlessStalled: true }).then((result) => ({ result }), ignoreOperational);
  return {
    assignmentOf: (topic, partition) => metadata.partition(topic, partition),
    takeEarlierIsr: (name) => {
      const isr = earlierIsrs.get(name) ?? [];
      earlierIsrs.delete(name);
      return isr;
    },
    linkTo: (broker) => {
      const address = (): Address | undefined => addressOf(metadata, config.interBrokerListenerName, broker);
      if (address() === undefined) return undefined;
      return links.getOrInsertComputed(broker, () => openControlLink(context, address));
    },
    closeLinks: () => {
      for (const link of links.values()) link.close();
      links.clear();
    },
    // One notification covers all replicas of this broker, so concurrent repairs share it.
    notifyController: () => {
      wanted = true;
      if (!notifying) zookeeperTasks.run(notify);
      notifying = true;
    },
    stopFollowing: async (name) => {
      const marking = changeConfig({ type: "topics", name }, (current) => {
        const closed = decodeClosed(current().get(STANDBY_CONFIG));
        const mark = closed && encodeClosed(withLostRecords(closed));
        if (mark === undefined || mark === current().get(STANDBY_CONFIG)) return undefined;
        return new Map(current()).set(STANDBY_CONFIG, mark);
      });
      return (await attempt(marking)) !== undefined;
    },
    hasConsent: async (at) =>
      (await attempt(readLossRecords([at])))?.result.some(({ record }) => hasConsent(record)) === true,
    lastLossOf: async (at) => (await attempt(readLossRecords([at])))?.result[0]?.record.last,
    recordLoss: async (at, loss) =>
      (await attempt(changeLossRecords([at], (record) => withPendingLoss(record, loss)))) !== undefined,
  };
}
