import type { Host } from "../../host/host.ts";
import { sumOf } from "../../lib/collections/lists.ts";
import { single, type Family } from "../../lib/metrics.ts";
import { lagDeadlineOf, readStandbyRecordsWithoutSync, type StandbyRecord } from "../znodes/standby.ts";
import type { ZooKeeperSession } from "../znodes/zookeeper-session.ts";
import { readOnScrape } from "./scraped-znode.ts";

/** The brokers export what the followers have reported, so the lag also grows when one is gone. The worst of them counts. */
export function standbyFamilies({ timers, clock }: Host, zookeeper: ZooKeeperSession): Family[] {
  let records: readonly StandbyRecord[] = [];
  const prepare = readOnScrape(timers, zookeeper, readStandbyRecordsWithoutSync, (found) => {
    records = found.filter(({ state }) => state !== "taken-over");
  });
  const gauge = (name: string, help: string, read: () => number | undefined): Family =>
    single("gauge", `odradek_standby_${name}`, help, read);
  const oldestSeconds = (timeOf: (record: StandbyRecord) => number | undefined): number | undefined => {
    const [oldestMs] = records.flatMap((record) => timeOf(record) ?? []).toSorted((a, b) => a - b);
    return oldestMs === undefined ? undefined : Math.max(0, clock.wallMs() - oldestMs) / 1000;
  };
  return [
    {
      prepare,
      ...gauge(
        "lag_seconds",
        "Age of a standby's last complete cut, or the oldest of several; absent in other clusters, and during the first copy",
        () => oldestSeconds(({ cutMs }) => cutMs),
      ),
    },
    gauge(
      "waiting_lag_seconds",
      "Age of the newest cut in a standby's directory, while the standby stays at an older one with whole transactions",
      () => oldestSeconds(({ waitingMs }) => waitingMs),
    ),
    gauge("overdue", "1 if the cluster is a standby that exceeds its --max-lag, or whose follower is gone", () =>
      Number(records.some((record) => clock.wallMs() > lagDeadlineOf(record))),
    ),
    gauge("problems", "What a standby's followers failed to copy in their last cycles", () =>
      sumOf(records, ({ problems }) => problems.length),
    ),
    gauge("split_transactions", "1 if the cluster is a standby that may have a part of a transaction", () =>
      Number(records.some(({ doubt }) => doubt !== undefined)),
    ),
  ];
}
