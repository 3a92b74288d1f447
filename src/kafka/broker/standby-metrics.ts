import type { Host } from "../../host/host.ts";
import { single, type Family } from "../../lib/metrics.ts";
import { paths } from "../znodes/paths.ts";
import { decodeStandbyRecord, lagDeadlineOf, type StandbyRecord } from "../znodes/standby.ts";
import type { ZooKeeperSession } from "../znodes/zookeeper-session.ts";
import { readOnScrape } from "./scraped-znode.ts";

/** The brokers export what the follower has reported, so the lag also grows when it is gone. */
export function standbyFamilies({ timers, clock }: Host, zookeeper: ZooKeeperSession): Family[] {
  let record: StandbyRecord | undefined;
  const prepare = readOnScrape(timers, zookeeper, paths.standby, (data) => {
    const found = decodeStandbyRecord(data);
    record = found?.state === "taken-over" ? undefined : found;
  });
  const gauge = (name: string, help: string, read: () => number | undefined): Family =>
    single("gauge", `odradek_standby_${name}`, help, read);
  return [
    {
      prepare,
      ...gauge(
        "lag_seconds",
        "Age of a standby's last complete cut; absent in other clusters, and during the first copy",
        () => (record?.cutMs === undefined ? undefined : Math.max(0, clock.wallMs() - record.cutMs) / 1000),
      ),
    },
    gauge("overdue", "1 if the cluster is a standby that exceeds its --max-lag, or whose follower is gone", () =>
      Number(record !== undefined && clock.wallMs() > lagDeadlineOf(record)),
    ),
    gauge("problems", "What a standby's follower failed to copy in its last cycle", () => record?.problems.length ?? 0),
    gauge("split_transactions", "1 if the cluster is a standby that may have a part of a transaction", () =>
      Number(record?.doubt !== undefined),
    ),
  ];
}
