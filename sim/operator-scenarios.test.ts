// @tier release
import { expect, test } from "vitest";
import { copyDisk, restoreDisk } from "./operators/disk-copy.ts";
import { errorCode } from "../src/lib/error.ts";
import { failDisk } from "./operators/failed-disk.ts";
import { play } from "./operators/play.ts";
import { recreateTopic, REUSED } from "./operators/recreated-topic.ts";
import { restoreBroker, restoreEnsemble, restoreMember } from "./operators/restores.ts";
import { JOURNAL, retainBesideTransactions } from "./operators/retention.ts";
import type { Site } from "./operators/site.ts";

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

test.each([
  { deletion: "wait", controllerChanges: true },
  { deletion: "moved", controllerChanges: false },
  { deletion: "byHand", controllerChanges: true },
] as const)("a topic is deleted ($deletion) and recreated while its preferred leader is down", (variant) =>
  play(1, async (site) => {
    await recreateTopic(site, { ...variant, broker: 1, how: "kill", leads: true, oldRecords: 5, newRecords: 1 });
    await site.healAndCheck();
    expect(site.replicas([REUSED]).map(({ log }) => log.endOffset)).toEqual([2, 2, 2]);
  }),
);

const warnedOf = ({ logLines }: Site, start: string): number[] =>
  logLines.filter(({ message }) => message.startsWith(start)).map(({ broker }) => broker);

test.each(["stopped", "running"] as const)(
  "the last in-sync replica is restored from an older copy of the %s broker, and starts first: the others' records win",
  (copy) =>
    play(1, async (site) => {
      await restoreBroker(site, { broker: 1, copy, othersReturn: "after", how: "cleanly" });
      await site.healAndCheck();
      expect(warnedOf(site, "Log directory was restored")).toEqual([1]);
    }),
);

const FORGOTTEN = {
  changes: ["topic", "partition", "move", "leaders", "isr"],
  order: [1, 2, 3],
  makesUp: true,
} as const;

test("ZooKeeper is restored from before a new topic, a move and elections, and a lagging broker starts first", () =>
  play(3, async (site) => {
    await restoreEnsemble(site, { ...FORGOTTEN, copy: "stopped", how: "cleanly", lastIsLate: true });
    await site.healAndCheck();
    expect(warnedOf(site, "ZooKeeper was restored")).toEqual([1, 2, 3]);
  }));

test("brokers exit when ZooKeeper is restored under them, and recover at their next start", () =>
  play(3, async (site) => {
    await restoreEnsemble(site, { ...FORGOTTEN, changes: [], copy: "running", how: "late", lastIsLate: false });
    await site.healAndCheck();
    expect(site.world.failures.map(({ reason }) => errorCode(reason))).toEqual(Array(3).fill("ERR_ZOOKEEPER_RESTORED"));
  }));

test("brokers and ZooKeeper that are restored from the same backup repair nothing", () =>
  play(1, async (site) => {
    const { brokerIds, machines, members } = site.cluster;
    const stopAll = async (): Promise<void> => {
      for (const id of brokerIds) await site.stop(id);
      for (const node of members) node.kill();
    };
    await stopAll();
    const backup = machines.map((node) => ({ node, copy: copyDisk(node) }));
    const older = site.ledger.entries.length;
    await site.healAndCheck();
    await stopAll();
    for (const { node, copy } of backup) restoreDisk(node, copy);
    for (const entry of site.ledger.entries.slice(older)) entry.fate = "hidden";
    await site.healAndCheck();
    expect(site.logLines.filter(({ message }) => message.includes("was restored"))).toEqual([]);
  }));
