import { expect, test } from "vitest";
import { RELEASE, specOf, surveyOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { AssertionFailure } from "../../../lib/assert.ts";
import { CONTROLLER, type Service } from "../cluster-file/spec.ts";
import { Draft } from "./draft.ts";
import { restartOf, type Gate, type Step } from "./steps.ts";

// Node 2 is removed, and node 3 moves from c to the bare server d.
const running = specOf("1=a 2=b 3=c");
const spec = specOf("1=a 3=d");
const survey = surveyOf(spec, { running });
const [a, b, c, d] = [...running.nodes, spec.nodes[1]];
const whole = { members: running.nodes, brokers: running.nodes, excused: [] };

const restart = (kind: "start" | "roll", place: typeof a, gate?: Gate): Step => ({
  kind,
  updates: [{ ...restartOf(place, ["kafka"]), gate }],
});
const retire = (place: typeof a, service: Service, gate?: Gate): Step => ({
  kind: "retire",
  place,
  services: [service],
  gate,
});

const WRONG: [string, (draft: Draft) => void][] = [
  ["running nodes restart one at a time, each behind a gate", (draft) => draft.push(restart("start", a, whole))],
  ["running nodes restart one at a time, each behind a gate", (draft) => draft.push(restart("roll", a))],
  [
    "a broker stops only while the others are healthy",
    (draft) => draft.push(restart("roll", b, { ...whole, brokers: [b, c] })),
  ],
  ["a broker stops only while the others are healthy", (draft) => draft.push(retire(c, "kafka"))],
  ["a service is installed before it starts", (draft) => draft.push(retire(c, "kafka", whole), restart("start", d))],
  [
    "a broker starts only when its id is free",
    (draft) => draft.add([draft.update(draft.listed[1], d, ["kafka"], whole)]),
  ],
  [
    "a broker is drained before it is removed",
    (draft) => draft.push({ kind: "drain", brokers: [3] }, retire(b, "kafka", whole)),
  ],
  [
    "the ensemble keeps its quorum when a member is removed",
    (draft) => draft.push(retire(c, "zookeeper"), retire(b, "zookeeper")),
  ],
  ["the ensemble changes by one member at a time", (draft) => draft.setMembers([a, d])],
  [
    "a controller loses its vote before it is removed",
    (draft) => {
      draft.voters.current = running.nodes;
      draft.push(retire(b, CONTROLLER));
    },
  ],
];

test.each(WRONG)("a plan fails unless %s", (message, plan) => {
  const draft = new Draft({ spec, units: UNITS, release: RELEASE }, survey);
  expect(() => plan(draft)).toThrow(new AssertionFailure(message));
});
