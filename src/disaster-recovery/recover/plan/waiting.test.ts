// @tier gate
import { expect, test } from "vitest";
import { encodeLossRecord } from "../../../kafka/znodes/loss.ts";
import { planWaiting } from "./waiting.ts";

const NOW = 1e12;
const end = (broker: number, more = {}) => ({ broker, epoch: 3, offset: 10, transactions: [], ...more });
const partition = (more = {}) => ({
  topic: "t",
  partition: 0,
  replicas: [1, 3],
  isr: [3],
  leader: -1,
  leaderEpoch: 5,
  ends: [end(1)],
  ...more,
});
const plan = (stuck: object[], live = {}, situation = {}) =>
  planWaiting(
    { lost: [3], wallMs: NOW, ...situation },
    { clusterId: "c", brokers: [1, 2], topics: ["t", "u"], stuck, ...live },
  );
const CONSENT = {
  cause: "recover",
  timeMs: 1,
  afterEpoch: 4,
  knownEnd: 70,
  margin: 1,
  abortsTransactions: true,
  holes: [],
};

test("an election puts the transactions in doubt, and the margin covers the time since the last witness", () => {
  const fastestRate = { offsets: 50_000, intervalMs: 5000, sinceMs: 0 };
  const stuck = partition({ createdMs: 1, ends: [end(1, { witnessedMs: NOW - 100_000 })] });
  const { consents, steps } = plan([stuck], { fastestRate, groupOffsets: { "t-0": 25 } });
  const pending = { cause: "recover", afterEpoch: 5, knownEnd: 25, margin: 4_000_000, abortsTransactions: true };
  expect(consents.losses).toMatchObject([{ election: { leader: 1, replicas: [1, 3] }, record: { pending } }]);
  expect(steps.join()).toMatch(/t-0 goes on at offset 4000025\. The margin .* 10000 records per second/);
});

test("a repair gets consent only if it waits for it", () => {
  const repairing = { isr: [1], leader: 1 };
  expect(plan([partition(repairing)])).toMatchObject({ kind: "nothing", consents: undefined });
  for (const ends of [[end(1)], []])
    expect(plan([partition({ ...repairing, ends, awaitingConsent: [1] })]).consents.losses).toMatchObject([
      { election: undefined, record: { pending: { abortsTransactions: true } } },
    ]);
  expect(() => plan([partition({ ...repairing, awaitingConsent: [1] })], {}, { lost: [] })).toThrow("--lost 3");
});

test("an interrupted election is repeated, and keeps what its record knew", () => {
  const losses = encodeLossRecord({ pending: CONSENT }).toString();
  expect(plan([partition({ isr: [1], losses })]).consents.losses).toMatchObject([
    { election: { leader: 1 }, record: { pending: { knownEnd: 70 } } },
  ]);
});

test("a broker of 0.12.0 is refused only where it would go on", () => {
  const both = (offset: number) => partition({ replicas: [1, 2, 3], ends: [end(1), end(2, { offset })] });
  const live = { earlierBrokers: [2] };
  expect(() => plan([both(11)], live)).toThrow(/Broker 2 has Odradek 0\.12\.0.*own odradek recover/);
  expect(plan([both(9)], live).consents.losses).toMatchObject([{ election: { leader: 1 } }]);
  const bare = [0, 1].map((index) => partition({ partition: index, replicas: [3], ends: [] }));
  expect(plan(bare, live).consents.losses.map(({ election }) => election.leader)).toEqual([1, 1]);
  expect(() => plan(bare, { earlierBrokers: [1, 2] })).toThrow("Broker 1, 2 has Odradek 0.12.0");
});

test("the plan promises no gap under Apache's brokers", () => {
  const { steps, losses } = plan([partition()], { apacheBrokers: [1, 2] });
  expect(steps.join()).not.toContain("goes on at");
  expect(losses.join()).toContain("STOP THE PRODUCERS");
});

test("a partition that still waits for a broker remains, unless --topic leaves it out", () => {
  const stuck = [partition(), partition({ topic: "u", replicas: [4], isr: [4], ends: [] })];
  expect(plan(stuck).remaining).toEqual([expect.stringMatching(/u-0\. Start broker 4/)]);
  expect(plan(stuck, {}, { topics: ["t"] })).toMatchObject({ kind: "partitions", remaining: [] });
});
