import { expect, test } from "vitest";
import { withTripwires } from "../src/host/sim/tripwires.ts";
import { failDisk } from "./operators/failed-disk.ts";
import { restoreMember } from "./operators/restores.ts";
import { JOURNAL, retainBesideTransactions } from "./operators/retention.ts";
import { Site } from "./operators/site.ts";

/** `healAndCheck` reads every replica and fails if a record is lost, or an aborted or deleted one is served. */
function play(members: number, script: (site: Site) => Promise<void>): Promise<void> {
  return withTripwires(async () => {
    const site = new Site(
      { seed: "1" },
      {
        members,
        brokers: 3,
        clients: 1,
        chroot: "",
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

const failedNodes = ({ world }: Site): string[] => [...new Set(world.failures.map(({ node }) => node))];

test.each([
  ["broker", "full", "kafka1"],
  ["broker", "readOnly", "kafka1"],
  ["broker", "vanished", "kafka1"],
  ["member", "full", "z1"],
  ["member", "readOnly", "z1"],
  ["member", "vanished", "z1"],
] as const)("a %s whose disk is %s under load exits, and rejoins when the disk is back", (of, how, name) =>
  play(3, async (site) => {
    await failDisk(site, { of, id: 1, how, forMs: 3000 });
    await site.healAndCheck();
    expect(failedNodes(site)).toEqual([name]);
  }),
);

test("a standalone member starts on an empty mount point: the brokers keep their data until its disk is back", () =>
  play(1, async (site) => {
    await failDisk(site, { of: "member", id: 1, how: "vanished", forMs: 6000 });
    await site.healAndCheck();
    expect(site.cluster.brokers.map(({ lives }) => lives)).toEqual([1, 1, 1]);
  }));

test.each([
  ["DeleteRecords", { kind: "deleteRecords", keep: 1 }],
  ["retention", { kind: "retention" }],
] as const)(
  "%s removes the start of two open transactions while a follower is down; all brokers restart; one aborts, one commits",
  (_, cut) =>
    play(1, async (site) => {
      const write = { kind: "write", count: 3 } as const;
      await retainBesideTransactions(site, {
        steps: [
          write,
          { kind: "stop", broker: 3, how: "kill" },
          write,
          cut,
          { kind: "restartAll", how: "cleanly" },
          write,
        ],
        ends: ["abort", "commit"],
        afterwards: [{ kind: "restartAll", how: "kill" }],
      });
      await site.healAndCheck();
      const starts = site.replicas([JOURNAL.topic]).map(({ log }) => log.startOffset);
      const aborted = site.ledger.entries.filter(({ fate }) => fate === "hidden").map(({ offset }) => offset);
      expect(aborted[0]).toBeLessThan(Math.min(...starts));
      expect(aborted.at(-1)).toBeGreaterThanOrEqual(Math.max(...starts));
    }),
);

test("a member is restored from a copy that is an epoch and 600 writes old, and catches up", () =>
  play(3, async (site) => {
    await restoreMember(site, { member: 3, newEpoch: true, writes: 600 });
    await site.healAndCheck();
    expect(site.cluster.members.map(({ disks }) => disks)).toEqual([1, 1, 2]);
  }));
