// @tier gate
import { expect, test } from "vitest";
import { listOf, Machines } from "../../../test/support/deploy/machines.ts";
import { RELEASE, specOf, UNITS } from "../../../test/support/deploy/surveys.ts";
import { shortOrFull } from "../../../test/support/harness/iterations.ts";
import { SEED_OFFSET } from "../../../test/support/harness/seed.ts";
import { withPresentMembers } from "../../run/deploy/identity/present-members.ts";
import { planDestroy } from "../../run/deploy/plan/destroy.ts";
import { planDeploy } from "../../run/deploy/plan/plan.ts";
import { preflight } from "../../run/deploy/preflight/preflight.ts";
import { Prng } from "../../lib/prng.ts";
import { requireAllServers, requireRightServers } from "./recover-checks.ts";
import { accepting } from "./run-plan.ts";
import { findingsOf } from "./session.ts";

/** Runs the real survey's decisions, preflight and planners on generated histories, as an operator who follows all advice. */

const EVENTS = 6;
/** In the histories with sites, whose hosts also have racks. */
const MEMBER_ONLY_ID = 3;
const ATTEMPTS_MAX = 25;
const TARBALL = { offer: { release: RELEASE, architecture: "x64", unpackedBytes: 1 }, findings: [] };

const textOf = (hosts) => hosts.map(({ id, address }) => `${id}=${address}`).join(" ");
const nodesIn = (text) =>
  Array.from(text.matchAll(/node (\d+) \((\w+)\)/g), ([, id, address]) => ({ id: Number(id), address }));
const withHost = (hosts, host) => [...hosts.filter(({ id }) => id !== host.id), host].toSorted((a, b) => a.id - b.id);

/** Parsing would take much of the time. */
const files = new Map();
function fileOf(hosts, hasSites) {
  const siteText = ({ id, address }) =>
    `${id}=${address}@r${Math.floor(id / 2) % 3}${id === MEMBER_ONLY_ID ? "*0" : ""}`;
  const text = hasSites ? hosts.map(siteText).join(" ") : textOf(hosts);
  if (!files.has(text)) files.set(text, specOf(text));
  return files.get(text);
}

class Operator {
  world = new Machines();
  log = [];
  /** The cluster file, and its earlier versions. */
  hosts = [];
  earlier = [];

  constructor(seed, hasSites) {
    this.hasSites = hasSites;
    this.random = new Prng(seed);
  }

  withBroker = (hosts) => hosts.filter(({ id }) => !this.hasSites || id !== MEMBER_ONLY_ID);
  machineOf = ({ address }) => this.world.at(address);
  bare = (id) => ({ id, address: this.world.add().address });
  nextId = () => 1 + Math.max(...this.hosts.map(({ id }) => id));

  some(hosts) {
    const kept = this.random.pick(this.withBroker(hosts));
    return hosts.filter((host) => host === kept || this.random.below(3) > 0);
  }

  findings(hosts, flags = {}) {
    const file = fileOf(hosts, this.hasSites);
    const survey = this.world.survey(file);
    const { spec } = withPresentMembers({ spec: file }, survey.servers);
    return { spec, survey, findings: findingsOf(accepting(flags, preflight({ spec, units: UNITS }, survey, TARBALL))) };
  }

  /** Deploys until it succeeds, and returns the hosts as the advice has left them. */
  deploy(given) {
    const attempt = { hosts: given, flags: {}, lost: [] };
    let mayInterrupt = this.random.below(2) === 0;
    for (let count = 0; count < ATTEMPTS_MAX; count++) {
      const { spec, survey, findings } = this.findings(attempt.hosts, attempt.flags);
      const refusal = findings.find(({ severity }) => severity === "problem");
      this.log.push(`  deploy ${textOf(attempt.hosts)}: ${refusal?.message ?? "accepted"}`);
      if (refusal !== undefined) {
        this.follow(refusal, attempt, spec, survey);
        continue;
      }
      const steps = this.stepsOf(spec, survey);
      for (const step of mayInterrupt ? steps.slice(0, this.random.below(steps.length + 1)) : steps)
        this.world.carryOut(spec, step);
      if (!mayInterrupt) return this.expectWhole(attempt.hosts);
      mayInterrupt = false;
    }
    throw new Error("the advice leads in a circle");
  }

  /** With one update in each, so that a run can end between any two. */
  stepsOf(spec, survey) {
    const steps = planDeploy({ spec, units: UNITS, release: RELEASE }, survey);
    return steps.flatMap((step) => step.updates?.map((update) => ({ ...step, updates: [update] })) ?? step);
  }

  expectWhole(hosts) {
    const { spec, survey, findings } = this.findings(hosts);
    expect(findings.filter(({ check }) => check !== "settings")).toEqual([]);
    expect(this.stepsOf(spec, survey)).toEqual([]);
    expect(survey.cluster.brokers.size).toBe(this.withBroker(hosts).length);
    return hosts;
  }

  follow({ message, fix, commands }, attempt, spec, survey) {
    const [node] = nodesIn(message);
    const list = (host) => (attempt.hosts = withHost(attempt.hosts, host));
    const hasLeft = () => !this.hosts.some(({ address }) => address === node.address);
    if (fix.includes("--allow-downtime")) attempt.flags.allowDowntime = true;
    else if (fix.includes("--accept-data-loss")) attempt.flags.acceptDataLoss = true;
    else if (commands.some((command) => command.includes("odradek fresh"))) this.world.empty(this.machineOf(node));
    else if (fix.includes("If the data is to be given up") && hasLeft()) this.world.empty(this.machineOf(node));
    else if (fix.includes("match the server")) {
      attempt.hosts = attempt.hosts.filter(({ address }) => address !== node.address);
      list({ id: Number(/myid is (\d+)/.exec(message)[1]), address: node.address });
    } else if (fix.includes("a new server's address")) list(this.bare(node.id));
    else if (fix.includes("Add a host with each"))
      for (const id of /member ([\d, ]+)/.exec(message)[1].match(/\d+/g)) list(this.bare(Number(id)));
    else if (fix.includes("an id of its own")) {
      const taken = Number(/\d+/.exec(message)[0]);
      attempt.hosts = attempt.hosts.map((host) => (host.id === taken ? { ...host, id: this.nextId() + 5 } : host));
    } else if (fix.includes("other cluster's hosts")) {
      const others = attempt.hosts.map(this.machineOf).filter(({ owner }) => owner?.clusterId !== this.clusterId);
      for (const machine of others) this.world.empty(machine);
    } else if (fix.includes("odradek recover")) this.recover(attempt, spec, survey);
    else throw new Error(`no operator could follow: ${fix}`);
  }

  recover(attempt, spec, survey) {
    requireRightServers(spec, survey);
    const machines = spec.nodes.map(this.machineOf);
    const members = spec.nodes.filter(({ isMember }) => isMember).map(this.machineOf);
    const holders = members.filter(({ znodes, started }) => znodes !== undefined && started.includes("zookeeper"));
    const hasNothingToRecover = holders.some((one) => 2 * holders.length > listOf(one).length);
    if (
      hasNothingToRecover &&
      this.withBroker(spec.nodes)
        .map(this.machineOf)
        .every(({ owner }) => owner !== undefined)
    )
      return;
    try {
      requireAllServers(spec, survey, attempt.lost);
    } catch ({ message }) {
      this.log.push(`  recover: ${message}`);
      if (message.includes("--lost")) attempt.lost.push(...nodesIn(message).map(({ id }) => id));
      else attempt.hosts = nodesIn(message).reduce(withHost, attempt.hosts);
      return;
    }
    for (const machine of machines) machine.started = [];
    members[0].znodes = machines.find(({ owner }) => owner !== undefined).owner.clusterId;
    const recovered = { ...this.world.survey(spec), isRecovered: true };
    for (const step of this.stepsOf(spec, recovered)) this.world.carryOut(spec, step);
  }

  /** The cluster goes on with its data, if the file names a server that has some. */
  change(hosts) {
    if (this.hosts.length > 0) this.earlier.push(this.hosts);
    const hasData = (host) => this.clusterId !== undefined && this.machineOf(host)?.owner?.clusterId === this.clusterId;
    const keepsData = hosts.some(hasData);
    this.hosts = this.deploy(hosts);
    if (keepsData) expect(this.withBroker(this.hosts).every(hasData)).toBe(true);
    this.clusterId = this.machineOf(this.withBroker(this.hosts)[0]).owner.clusterId;
  }

  /** Deploys a file that names no server of the cluster, and returns those of the cluster that it has touched. */
  deployBeside(hosts, touched) {
    touched.clear();
    for (const host of this.deploy(hosts)) this.machineOf(host).isOn = false;
    return this.hosts.filter(({ address }) => touched.has(address));
  }

  /** One that was off during the deploy comes back with its units. */
  leave(host, hosts) {
    const machine = this.machineOf(host);
    machine.isOn = this.random.below(2) === 0;
    this.change(hosts);
    if (!machine.isOn) Object.assign(machine, { isOn: true, started: [] });
  }

  events = {
    add: () => this.change([...this.hosts, this.bare(this.nextId())]),
    remove: () => {
      const host = this.random.pick(this.hosts);
      if (this.withBroker(this.hosts).some((one) => one !== host))
        this.leave(
          host,
          this.hosts.filter((one) => one !== host),
        );
    },
    replace: () => {
      const host = this.random.pick(this.hosts);
      if (this.withBroker(this.hosts).some((one) => one !== host))
        this.leave(host, withHost(this.hosts, this.bare(host.id)));
    },
    addClone: () => {
      const { address } = this.world.add(this.machineOf(this.random.pick(this.hosts)));
      this.change([...this.hosts, { id: this.nextId(), address }]);
    },
    empty: () => {
      for (const host of this.some(this.hosts).slice(1)) this.world.empty(this.machineOf(host));
      this.change(this.hosts);
    },
    move: () => {
      const moved = this.some(this.hosts).map((host) => ({
        ...host,
        address: (this.machineOf(host).address = this.world.newAddress()),
      }));
      this.change(moved.reduce(withHost, this.hosts));
    },
    drill: () => {
      const clones = this.some(this.hosts).map((host) => ({
        ...host,
        address: this.world.add(this.machineOf(host)).address,
      }));
      this.expectSafeDestroy(clones);
      expect(this.deployBeside(clones, this.world.reached)).toEqual([]);
    },
    oldFile: () => {
      const whole = this.random.pick([...this.earlier, this.hosts]);
      const hosts = this.random.below(2) === 0 ? whole : this.some(whole);
      const isCurrent = (host) => this.hosts.some(({ address }) => address === host.address);
      if (!hosts.some(isCurrent)) return expect(this.deployBeside(hosts, this.world.changed)).toEqual([]);
      const { findings } = this.findings(hosts);
      if (!hosts.every(isCurrent) && findings.every(({ severity }) => severity === "warning"))
        expect(findings.map(({ code }) => code)).toContain("reverses-deploy");
      return this.change(hosts);
    },
  };

  expectSafeDestroy(hosts) {
    const spec = fileOf(hosts, this.hasSites);
    const wiped = planDestroy(spec, this.world.survey(spec)).removals.map(({ place }) => place);
    expect(textOf(wiped)).toBe(textOf(hosts.filter(this.machineOf)));
  }

  run() {
    this.change(Array.from({ length: 1 + this.random.below(5) }, (_, index) => this.bare(index + 1)));
    for (let count = 0; count < EVENTS; count++) {
      const name = this.random.pick([...Object.keys(this.events), "oldFile"]);
      this.log.push(name);
      this.events[name]();
      for (const file of [...this.earlier, this.hosts]) this.expectSafeDestroy(this.some(file));
    }
  }
}

const SEEDS = Array.from({ length: shortOrFull(4, 200) }, (_, index) => SEED_OFFSET + index);

/** The only member is replaced, and an old file brings it back under a new id. */
const RETURNING_MEMBER_SEED = 111_374_813;

const HISTORIES = [RETURNING_MEMBER_SEED, ...SEEDS].map((seed) => [seed, seed % 2 === 1]);

test.each(HISTORIES)(
  "history %i (sites: %s) wipes only named servers, and its advice leads to a whole cluster",
  (seed, hasSites) => {
    const operator = new Operator(seed, hasSites);
    try {
      operator.run();
    } catch (error) {
      throw new Error(`${error.message}\n${operator.log.join("\n")}`, { cause: error });
    }
  },
);
