import { withTripwires } from "../../src/host/sim/tripwires.ts";
import { Site } from "./site.ts";

/** `healAndCheck` reads every replica and fails if a record is lost, or an aborted or deleted one is served. */
export function play(members: number, script: (site: Site) => Promise<void>, chroot = ""): Promise<void> {
  return withTripwires(async () => {
    const site = new Site(
      { seed: "1" },
      {
        members,
        brokers: 3,
        clients: 1,
        chroot,
        memberSettings: ["tickTime=500", "initLimit=20", "syncLimit=4", "maxClientCnxns=0", "preAllocSize=1"],
        brokerSettings: [
          "zookeeper.session.timeout.ms=2000",
          "replica.lag.time.max.ms=2000",
          "replica.fetch.backoff.ms=100",
          "log.retention.check.interval.ms=1000",
          "log.index.size.max.bytes=4096",
          "auto.leader.rebalance.enable=false",
        ],
      },
    );
    await site.open();
    await script(site);
  });
}
