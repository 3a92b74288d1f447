import { expect, test } from "vitest";
import { DEFAULT_SEEDS, generateHistory } from "./generate.ts";
import type { History, Step, Stream } from "./history.ts";

const histories = DEFAULT_SEEDS.map(generateHistory);
const streamsOf = ({ steps }: History): Stream[] => steps.filter((step) => step.kind === "place");
const valuesOf = <T>(of: (history: History) => T[], among = histories) => new Set(among.flatMap(of));

const SITUATIONS: Record<string, (step: Step, history: History) => boolean> = {
  "a restart in an open transaction": (step, { steps }) =>
    step.kind === "stop" && steps[steps.indexOf(step) - 1]?.kind === "write",
  "a stall with a restart": (step) => step.kind === "stall" && step.signal !== undefined,
  "a power cut of one server": (step) => step.kind === "powerCut" && step.servers.length === 1,
  "a power cut of all servers": (step) => step.kind === "powerCut" && step.servers.length > 1,
  "a swap of one broker": (step) => step.kind === "start" && step.swapped === true && step.servers.length === 1,
  "a swap of all brokers": (step) => step.kind === "start" && step.swapped === true && step.servers.length > 1,
  "a cut link with the controller at one end": (step, history) =>
    step.kind === "cutLink" && step.ends.includes(history.layout.controller) && bothLeadAcross(step.ends, history),
  "a cut link between other brokers": (step, history) =>
    step.kind === "cutLink" && !step.ends.includes(history.layout.controller) && bothLeadAcross(step.ends, history),
  "a full directory on most brokers, under a leader whose followers have room": (step, history) =>
    step.kind === "fill" &&
    2 * step.servers.length > history.layout.servers.length &&
    streamsOf(history).some(
      ({ replicas, directories, minIsr }) =>
        minIsr < replicas.length &&
        replicas.every((id, at) => (step.servers.includes(id) && directories[at] === 0) === (at === 0)),
    ),
  "a blackout after which the complete one of two replicas is late": (step, history) => {
    const order = history.steps.flatMap((other) => (other.kind === "start" ? other.servers : []));
    return streamsOf(history).some(
      ({ replicas, acks }) =>
        step.kind === "blackout" &&
        acks === "all" &&
        replicas.length === 2 &&
        // Apache keeps the replica with the higher id in the ISR, and so loses nothing.
        Math.max(...replicas) === order.at(-1) &&
        replicas.every((id) => id !== order[0] && step.flushed.includes(id) === (id === order.at(-1))),
    );
  },
  "a crash of the controller under writers": (step, history) =>
    step.kind === "stop" && step.servers.includes(history.layout.controller) && streamsOf(history).length > 0,
};

/** Each end leads a topic with acks=1 whose next replica is at the other end. */
function bothLeadAcross(ends: number[], history: History): boolean {
  return [ends, ends.toReversed()].every(([leader, next]) =>
    streamsOf(history).some(({ acks, replicas }) => acks === "1" && replicas[0] === leader && replicas[1] === next),
  );
}

test.for(Object.entries(SITUATIONS))("the default seeds have %s", ([, matches]) => {
  expect(histories.some((history) => history.steps.some((step) => matches(step, history)))).toBe(true);
});

test.for<[string, (history: History) => unknown[]]>([
  ["kind of step", ({ steps }) => steps.map(({ kind }) => kind)],
  ["number of brokers", ({ layout }) => [layout.servers.length]],
  ["number of log directories", ({ layout }) => [layout.directories]],
  [
    "combination of acks, replicas and min.insync.replicas",
    (history) => streamsOf(history).map(({ acks, replicas, minIsr }) => [acks, replicas.length, minIsr].join()),
  ],
])("the default seeds have every %s", ([, of]) => {
  const many = Array.from({ length: 100 }, (_, seed) => generateHistory(seed));
  expect(valuesOf(of)).toEqual(valuesOf(of, many));
});
