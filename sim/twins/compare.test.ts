import { expect, test } from "vitest";
import { compare } from "./compare.ts";
import type { Acks } from "./draw.ts";
import type { Damage } from "./faults.ts";
import { WRITES_FROM_MS, type PartitionOutcome } from "./side.ts";
import { WRITE_EVERY_MS } from "./workload.ts";

const FAULT_MS = 10_000;
const STOPPED_MS = 60_000;
const [STOPS, LOSES, MOVES] = [
  "safeguards stop no writes",
  "safeguards lose no records",
  "one cut link moves no leader",
];

/** From the fault on, `acks=all` writes stall for `stallMs`, and the writes with `lostAcks` are lost for `lostMs`. */
interface Story {
  readonly moves?: boolean;
  readonly stallMs?: number;
  readonly lostMs?: number;
  readonly lostAcks?: Acks;
}

function outcome({ moves = false, stallMs = 0, lostMs = 0, lostAcks = 1 }: Story): PartitionOutcome {
  const acknowledged = [];
  for (let atMs = WRITES_FROM_MS; atMs < STOPPED_MS; atMs += WRITE_EVERY_MS) {
    const isWithin = (ms: number): boolean => atMs >= FAULT_MS && atMs < FAULT_MS + ms;
    const writers: Acks[] = isWithin(stallMs) ? [1] : [1, -1];
    for (const acks of writers)
      acknowledged.push({ acks, atMs, value: "", isLost: acks === lostAcks && isWithin(lostMs) });
  }
  return { leaders: moves ? [1, 2] : [1], acknowledged };
}

const cutFrom = (...ids: number[]): Damage => ({ description: "", links: ids.map((id) => [1, id]) });
const disk: Damage = { description: "", brokers: [1] };
const silent: Damage = { ...disk, silenced: 1 };
const blocked: Story = { stallMs: 40_000 };

test.each<[string, Damage, Story, Story, string[]]>([
  ["a stall on our side only", disk, { stallMs: 3000 }, {}, [STOPS]],
  ["a shorter stall", disk, { stallMs: 20_000 }, blocked, []],
  ["a much longer stall", disk, blocked, { stallMs: 20_000 }, [STOPS]],
  ["a loss in a hand-over", disk, { moves: true, lostMs: 250 }, blocked, [LOSES]],
  ["a long loss when a session expires", silent, { moves: true, lostMs: 2000 }, blocked, [LOSES]],
  ["a loss in flight when a session expires", silent, { moves: true, lostMs: 1000 }, blocked, []],
  ["an acks=all loss", silent, { moves: true, lostMs: 250, lostAcks: -1 }, blocked, [LOSES]],
  ["a loss that unblocks writes", cutFrom(2, 3), { moves: true, lostMs: 250 }, blocked, [LOSES]],
  ["a move for one link", cutFrom(2), { moves: true }, blocked, [MOVES]],
])("judges %s", (_, damage, ours, standIn, rules) => {
  const violations = compare({
    partition: { topic: "t", replicas: [1, 2, 3], inSyncMin: 2, unclean: false, acks: [1, -1] },
    damage: [damage],
    stoppedMs: STOPPED_MS,
    ours: outcome(ours),
    standIn: outcome(standIn),
  });
  expect(violations.map(({ rule }) => rule)).toEqual(rules);
});

test.each([
  [1500, []],
  [2500, [STOPS]],
])("judges a wait of %i ms for acks=1 writes", (waitMs, rules) => {
  const standIn = outcome({});
  const waits = ({ acks, atMs }) => acks === 1 && atMs >= FAULT_MS && atMs < FAULT_MS + waitMs;
  const violations = compare({
    partition: { topic: "t", replicas: [1, 2], inSyncMin: 1, unclean: false, acks: [1] },
    damage: [cutFrom(2, 3)],
    stoppedMs: STOPPED_MS,
    ours: { ...standIn, acknowledged: standIn.acknowledged.filter((one) => !waits(one)) },
    standIn,
  });
  expect(violations.map(({ rule }) => rule)).toEqual(rules);
});
