// @tier gate
// @isolated
import { deepEqual } from "node:assert/strict";
import { describe, expect, test, vi } from "vitest";
import { everyNth } from "../../../../test/support/harness/iterations.ts";
import { ModelServers, type ModelServer } from "../../../../test/support/deploy/model-servers.ts";
import { RELEASE, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { parseClusterFile } from "../cluster-file/load.ts";
import { membersOf, type ClusterSpec } from "../cluster-file/spec.ts";
import type { Change } from "../node-files/changes.ts";
import type { NodeFile } from "../node-files/files.ts";
import { checkChanges } from "../preflight/changes.ts";
import type { SiteFacts } from "../survey/facts.ts";
import { planLines } from "./describe.ts";
import { absence, nextInRoll, obstacle } from "./gate.ts";
import { planDeploy } from "./plan.ts";
import { isReversible, type Gate, type Step, type Update } from "./steps.ts";

/** Runs the real preflight, planner and gates on a model of the servers, which checks every state for unsafe quorums. */

// Most of the planner's time goes into making and comparing the same few files.
vi.mock(import("../node-files/files.ts"), async (original) => {
  const real = await original();
  const made = new WeakMap<ClusterSpec, Map<string, NodeFile[]>>();
  const nodeFiles: typeof real.nodeFiles = (spec, node, units, members) => {
    const known = made.get(spec) ?? new Map<string, NodeFile[]>();
    const key = `${node.address} ${members?.map(({ address }) => address).join()}`;
    const files = known.get(key) ?? real.nodeFiles(spec, node, units, members);
    made.set(spec, known.set(key, files));
    return files;
  };
  return { ...real, nodeFiles };
});
vi.mock(import("../node-files/changes.ts"), async (original) => {
  const real = await original();
  const compared = new WeakMap<NodeFile, Map<string, Change[]>>();
  const fileChanges: typeof real.fileChanges = (file, existing) => {
    const known = compared.get(file) ?? new Map<string, Change[]>();
    const changes = known.get(existing.toString()) ?? real.fileChanges(file, existing);
    compared.set(file, known.set(existing.toString(), changes));
    return changes;
  };
  return { ...real, fileChanges };
});

const HOSTS_MAX = 5;
/** How many kinds of edit one change combines. Each kind may apply to any number of hosts. */
const KINDS_MAX = Number(process.env["ODRADEK_TEST_EDIT_KINDS"] ?? 1);

/** A host before and after: `m` is a member, `b` only a broker, `-` absent. `>` is another server, and `x` a dead one. */
const UNCHANGED = ["m=m", "b=b"];
const EDITS = ["m=b", "b=m", "->m", "->b"].concat(
  ["m", "b"].flatMap((before) => [">", "x"].flatMap((how) => ["m", "b", "-"].map((after) => before + how + after))),
);

function* multisets(kinds: readonly string[], [first, ...others]: readonly string[]): Generator<readonly string[]> {
  const count = (index: number): number => kinds.filter((kind) => kind[index] !== "-").length;
  if (count(0) > HOSTS_MAX || count(2) > HOSTS_MAX) return;
  if (new Set(kinds.filter((kind) => EDITS.includes(kind))).size > KINDS_MAX) return;
  if (first === undefined) return yield kinds;
  yield* multisets(kinds, others);
  yield* multisets([...kinds, first], [first, ...others]);
}

/** A server that stays is all that makes it the same cluster. The highest id wins a tie, so both orders count. */
const CHANGES = [...multisets([], [...UNCHANGED, ...EDITS])]
  .filter((kinds) => [0, 2].every((index) => kinds.some((kind) => kind[index] === "m")))
  .filter((kinds) => kinds.some((kind) => kind[1] === "=") && kinds.some((kind) => EDITS.includes(kind)))
  .map((kinds, index) => (index % 2 === 0 ? kinds : kinds.toReversed()));

/** Always checked, since their edits affect each other. */
const COMBINED = [
  "mx- m>m b=b",
  "b=b m>m mxb",
  "m=m m>- mxm mxm",
  "m=m m>m mxm mxm",
  "m>- ->m ->m m=m",
  "m=m m=m ->m mxm mxm",
];

/** `w` is only a member. */
const MEMBER_ONLY = [
  "m=m m=b m=m b=b ->w",
  "m=m m=m w>w",
  "m=m m=m wxw",
  "w=w mxm bxb m=m b=b",
  "w=w m>m m>m",
  "m=m m=m b=m w>-",
  "m=m m=m wx-",
  "m=m m=m m=w",
  "m=m m=m w=m",
  "m=m m=m m>w",
  "m=m m=m mxw",
  "m=m m=m w>m",
  "m=b m=b ->w ->w ->w",
];

function specOf(kinds: readonly string[], side: 0 | 2): ClusterSpec {
  const hosts = kinds.flatMap((kind, index) => {
    const address = `${side === 2 && kind[1] !== "=" ? "new" : "old"}${index + 1}`;
    return kind[side] === "-"
      ? []
      : { id: index + 1, address, zookeeper: kind[side] !== "b", brokers: kind[side] === "w" ? 0 : 1 };
  });
  return parseClusterFile(JSON.stringify({ hosts }), "cluster.yaml");
}

/** Carries out a plan as the executor does, and reports each state in which it could be cut off. */
class Run {
  readonly #model: ModelServers;
  readonly #onState: (isBetweenUpdates: boolean) => void;
  readonly #keepsQuorum: boolean;

  constructor(
    model: ModelServers,
    keepsQuorum: boolean,
    onState: (isBetweenUpdates: boolean) => void = () => undefined,
  ) {
    this.#model = model;
    this.#keepsQuorum = keepsQuorum;
    this.#onState = onState;
  }

  finish(spec: ClusterSpec): void {
    const survey = this.#model.survey();
    deepEqual(problemsOf(spec, survey), []);
    const steps = planDeploy({ spec, units: UNITS, release: RELEASE }, survey);
    try {
      for (const step of steps) this.#step(spec, step);
      const members = membersOf(spec).map(({ id, address }) => `${id}=${address}`);
      const names = (servers: readonly { id: number; address: string }[] = []) =>
        servers.map(({ id, address }) => `${id}=${address}`).toSorted();
      const { members: running, serving } = this.#model;
      for (const found of [running, serving, ...running.map(({ list }) => list)]) deepEqual(names(found), members);
    } catch (error) {
      throw new Error(`${String(error)}\n${planLines(steps).join("\n")}`, { cause: error });
    }
  }

  #step(spec: ClusterSpec, step: Step): void {
    const model = this.#model;
    if (step.kind === "record") for (const node of spec.nodes) model.at(node).roster = step.roster;
    if (step.kind === "check" || step.kind === "retire") this.#pass(step.gate);
    if (step.kind === "retire") {
      const server = model.at(step.place);
      this.#keepingQuorum(() => model.stop(server, step.services));
      this.#onState(false);
      server.units = server.units.filter((service) => !step.services.includes(service));
      this.#onState(true);
    }
    if (step.kind === "start") this.#update(step.updates);
    for (let left = step.kind === "roll" ? step.updates : []; left.length > 0;) {
      const { next, rest } = nextInRoll(model.view(), left);
      this.#pass(next.gate);
      this.#keepingQuorum(() => this.#update([next]));
      left = rest;
    }
  }

  #pass(gate: Gate | undefined): void {
    const reason = gate && obstacle(this.#model.view(), gate);
    if (reason !== undefined) throw new Error(`a gate stays closed: ${reason}`);
  }

  #update(updates: readonly Update[]): void {
    const model = this.#model;
    for (const update of updates) {
      const server = model.at(update.place);
      const needsQuorum = this.#keepsQuorum && model.serving.length > 0 && this.#canSpare(server, update);
      if (isReversible(update))
        server.unfinished = { toRestart: update.stop.filter((one) => update.start.includes(one)) };
      model.stop(server, update.stop);
      if (needsQuorum && model.serving.length === 0) throw new Error(`no quorum while ${server.address} restarts`);
      const onState = update.start.includes("zookeeper") ? this.#onState : () => undefined;
      onState(false);
      model.write(server, update);
      onState(false);
      model.start(server, update.start);
      server.unfinished &&= { toRestart: server.unfinished.toRestart.filter((one) => !update.start.includes(one)) };
      onState(false);
    }
    for (const update of updates) {
      const reason = absence(model.view(), update);
      if (reason !== undefined) throw new Error(`${update.place.address} does not come up: ${reason}`);
      const server = model.at(update.place);
      if (server.unfinished?.toRestart.length === 0) server.unfinished = undefined;
    }
    this.#onState(true);
  }

  /** Whether the other members of its list that are not dead are a majority, and more than one will remain. */
  #canSpare({ id: own, list = [] }: ModelServer, { change }: Update): boolean {
    const { members } = this.#model;
    const alive = list.filter((one) => !this.#model.at(one).isDead || members.some(({ id }) => id === one.id));
    return 2 * alive.filter(({ id }) => id !== own).length > list.length && (change?.to ?? list).length > 2;
  }

  #keepingQuorum(act: () => void): void {
    const model = this.#model;
    const isConnected = ({ connect }: ModelServer) =>
      model.all.some(
        ({ address, isDead, unfinished, list }) =>
          !isDead && (list ?? unfinished) !== undefined && connect?.includes(address),
      );
    const [hadQuorum, connected] = [
      model.serving.length > 0,
      model.all.filter(({ connect }) => model.serving.some(({ address }) => connect?.includes(address))),
    ];
    act();
    if (this.#keepsQuorum && hadQuorum && model.serving.length === 0) throw new Error("the quorum is lost");
    const cutOff = connected.find((server) => server.connect !== undefined && !isConnected(server));
    if (cutOff !== undefined) throw new Error(`the broker on ${cutOff.address} knows no running member`);
  }
}

function problemsOf(spec: ClusterSpec, survey: SiteFacts): string[] {
  const findings = checkChanges(spec, survey);
  return findings.filter(({ severity }) => severity === "problem").map(({ code }) => code);
}

function check(kinds: readonly string[]): void {
  const [running, spec] = [specOf(kinds, 0), specOf(kinds, 2)];
  const members = membersOf(running);
  const dead = running.nodes.filter(({ id }) => kinds[id - 1]?.[1] === "x");
  const surviving = members.filter((member) => !dead.some(({ id }) => id === member.id));
  const memberKinds = kinds.filter((kind) => /[mw]$|^[mw][^x]/.test(kind));
  const refusal =
    2 * surviving.length < members.length ? ["quorum-lost"] : memberKinds.join() === "m>m" ? ["only-member"] : [];
  const seen = new Set<string>();
  for (const leader of members) {
    const model = ModelServers.of(running, spec, leader.address);
    for (const node of dead) model.at(node).isDead = true;
    for (const node of dead) model.stop(model.at(node), ["zookeeper", "kafka"]);
    expect(problemsOf(spec, model.survey())).toEqual(refusal);
    if (refusal.length > 0) return;
    const resume = (isBetweenUpdates: boolean): void => {
      const state = JSON.stringify(
        model.all.map(({ files, list, units, unfinished, leader: followed, connect }) => [
          [...files.values()].join().match(/^(server\.|zookeeper\.connect).*/gm),
          [list?.map(({ address }) => address), units, unfinished, followed !== undefined, connect],
        ]),
      );
      if (seen.has(state)) return;
      seen.add(state);
      new Run(model.copy(), false).finish(spec);
      if (!isBetweenUpdates) return;
      const rebooted = model.copy();
      rebooted.cutPower();
      new Run(rebooted, false).finish(spec);
    };
    new Run(model, true, resume).finish(spec);
    expect(planDeploy({ spec, units: UNITS, release: RELEASE }, model.survey())).toEqual([]);
  }
}

describe("a change of hosts keeps one quorum with the data, and can be resumed after any step", () => {
  test.each(everyNth(40, [...new Set([...CHANGES.map((kinds) => kinds.join(" ")), ...COMBINED])]))("%s", (kinds) =>
    check(kinds.split(" ")),
  );
  test.each(everyNth(5, MEMBER_ONLY))("%s", (kinds) => check(kinds.split(" ")));
});

test("members that have lost their data start after those that have it", () => {
  const spec = specOf(["m=m", "m=m", "m=m"], 0);
  const model = ModelServers.of(spec, spec, "old1");
  model.stop(model.at({ address: "old2" }), ["zookeeper"]);
  for (const server of model.all) model.stop(server, ["zookeeper", "kafka"]);
  model.at({ address: "old1" }).zxid = undefined;
  new Run(model, false).finish(spec);
  expect(model.serving).toHaveLength(3);
});

test("a member that has never been in a quorum does not count as a copy of the data", () => {
  const kinds = ["mx-", "m=m"];
  const spec = specOf(kinds, 2);
  const model = ModelServers.of(specOf(kinds, 0), spec, "old1");
  model.at({ address: "old1" }).isDead = true;
  model.stop(model.at({ address: "old1" }), ["zookeeper", "kafka"]);
  model.at({ address: "old2" }).zxid = 0;
  expect(problemsOf(spec, model.survey())).toEqual(["quorum-lost"]);
});
