import { createReadStream } from "node:fs";
import { recoverGivenUp } from "../../../disaster-recovery/recover/live/given-up.ts";
import { sleep } from "../../../host/wait.ts";
import type { KafkaClient } from "../../../kafka/client/kafka-client.ts";
import { TOOL_CLIENT_IDS } from "../../../kafka/protocol/tool-client-ids.ts";
import { must } from "../../../lib/assert.ts";
import { Slots } from "../../../lib/async/slots.ts";
import { errorCode, ignoreOperational, isOperational, OperationalError, toError } from "../../../lib/error.ts";
import { joined, multiline, printable, type Printable } from "../../../lib/text/printable.ts";
import { sizeText, someOf } from "../../../lib/text/wording.ts";
import { brokerHosts, brokersAmong, brokersOf, isBroker, type Broker } from "../cluster-file/brokers.ts";
import type { Action, Companion, CompanionStep, Instance } from "../companions/companion.ts";
import { keepTopicIds } from "../engine/topic-ids.ts";
import { attemptAction } from "../kraft/actions.ts";
import { carryGroupsOver } from "../kraft/groups/carry-over.ts";
import { readGroupConfigs, saveGroupConfigs } from "../kraft/groups/save-configs.ts";
import { ALL_SERVICES, servicesWith, STEP_SECONDS_MAX } from "../layout.ts";
import { pendingReload } from "../listeners/reload.ts";
import { blockedRoute } from "../listeners/routes.ts";
import { actionText, stageHeading, stepTitle } from "../plan/describe.ts";
import { absence, nextInRoll, obstacle } from "../plan/gate.ts";
import { isBelowFloor } from "../engine/floor.ts";
import {
  isReversible,
  restartOf,
  type Gate,
  type ReplicaStep,
  type Step,
  type StopCause,
  type Update,
} from "../plan/steps.ts";
import { placeText, type Place } from "../remote/fleet.ts";
import type { Script } from "../remote/script.ts";
import type { RunOptions } from "../remote/ssh.ts";
import { closeZnodes } from "../security/znodes.ts";
import { viewCluster, withBrokers } from "../survey/cluster-view.ts";
import { isStarted, unitOf, type ClusterView } from "../survey/facts.ts";
import { missingBytes } from "../survey/missing-bytes.ts";
import { registeredBrokers } from "../survey/registrations.ts";
import { unitStates } from "../survey/server.ts";
import type { Site } from "../survey/survey.ts";
import { journalSince, serverTime } from "./journal.ts";
import { settleOrders, type Settlement } from "./orders.ts";
import {
  confirmScript,
  dismissScript,
  haltScript,
  ownerScript,
  recordScript,
  stageOwnReleaseScript,
  stageScript,
  staysMemberOnly,
  undoScript,
  updateScript,
} from "./scripts.ts";
import { ownFingerprint, type Source } from "./source.ts";

export interface ExecuteOptions {
  /** For each wait: a node coming back, or the cluster becoming healthy. */
  readonly timeoutMs: number;
  /** Whether that time starts again whenever the replicas have less left to copy than ever before. */
  readonly waitsForCopies?: boolean;
  readonly source: Source | undefined;
  /** The brokers whose only copies the operator has given up. Once their replicas are up, those partitions start empty. */
  readonly givenUp?: readonly number[];
  readonly moveReplicas: (site: Site, step: ReplicaStep) => Promise<void>;
  readonly say: (line: string) => void;
}

interface Poll {
  /** Why the wait is not over. */
  readonly reason: string | undefined;
  readonly isFinal: boolean;
  readonly bytesLeft?: () => Promise<number | undefined>;
}

/** Enough to copy 12 TB at 20 MB/s. */
const COPYING_MS_MAX = 7 * 24 * 3_600_000;
const POLL_MS = 400;
const WAITING_LINE_MS = 5000;
const UPLOAD_MS_MAX = 3_600_000;
/** Apache's broker exits once or twice while it waits for ZooKeeper, or for its old session to expire. */
const RESTARTS_MAX = 3;

const AFTER_STOP: Readonly<Partial<Record<StopCause, string>>> = {
  protocol:
    "Servers that were stopped and still have the former engine stay stopped. Run the command again to go on, or with " +
    "the former engine in the cluster file to go back. If no server has changed, odradek restart starts them as they were.",
  floor: "Servers that were stopped and still have the former release stay stopped. Run the command again to go on.",
};

/** Carries out a plan. Throws ERR_DEPLOY at the first step that fails. */
export class Executor {
  #site: Site;
  readonly #options: ExecuteOptions;
  #drained: readonly number[] = [];
  readonly #settling = new Slots(1);
  /** Of updates that run in parallel, any may withdraw the order against another's server. */
  #hasWithdrawn = false;

  constructor(site: Site, options: ExecuteOptions) {
    this.#site = site;
    this.#options = options;
  }

  async run(steps: readonly Step[]): Promise<void> {
    const titled = steps.filter((step) => stepTitle(step) !== undefined);
    for (const step of steps) {
      for (const line of stageHeading(step)) this.#options.say(line);
      if (titled.includes(step)) this.#options.say(`[${titled.indexOf(step) + 1}/${titled.length}] ${stepTitle(step)}`);
      await this.#step(step).catch((error: unknown) => {
        const [advice] = steps
          .slice(0, steps.indexOf(step) + 1)
          .flatMap((one) => (one.kind === "stop" ? (AFTER_STOP[one.cause] ?? []) : []));
        throw advice !== undefined && error instanceof OperationalError ? deployError([error.text, advice]) : error;
      });
    }
  }

  /** Until a drained broker stops, new topics get replicas there. */
  async #drainAgain(stopped: readonly Broker[]): Promise<void> {
    const brokers = this.#drained;
    if (stopped.some(({ id }) => brokers.includes(id)))
      await this.#options.moveReplicas(this.#site, { kind: "drain", brokers });
  }

  async #step(step: Step): Promise<void> {
    const { spec } = this.#site;
    switch (step.kind) {
      case "stage":
        return this.#stage(step.places, this.#options.source, stageScript);
      case "record":
        return all(
          spec.nodes
            .filter(({ id }) => step.skipped?.includes(id) !== true)
            .map((node) => this.#change(node, "writing the list of nodes", recordScript(spec, step.roster))),
        );
      case "begin":
        return this.#begin(step);
      case "stop":
        return all(step.places.map((place) => this.#change(place, "stopping", haltScript(spec, step.service))));
      case "expire-brokers":
        return this.#awaitExpiry(step);
      case "write-owner":
        return this.#change(step.place, `writing ${step.path}`, ownerScript(spec, step.path, step.owner));
      case "store-topic-ids":
        return this.#options.say(`      ${await keepTopicIds(this.#site)}`);
      case "start":
        return all(step.updates.map((update) => this.#update(update)));
      case "roll":
        return this.#roll(step.updates);
      case "drain":
        this.#drained = step.brokers;
        return this.#options.moveReplicas(this.#site, step);
      case "replicate":
      case "abandon":
        return this.#options.moveReplicas(this.#site, step);
      case "retire":
        return this.#retire(step);
      case "quorum":
        return this.#askControllers(step);
      case "save-group-configs":
        return this.#askBrokers(step, async (client) => saveGroupConfigs(client, await readGroupConfigs(this.#site)));
      case "carry-groups-over":
        return this.#askBrokers(step, carryGroupsOver);
      case "companion":
        return this.#companionStep(step);
      case "protect":
        return closeZnodes(this.#site, this.#options.timeoutMs);
      case "check":
        return this.#pass(step.gate);
    }
  }

  async #begin({ stage: { spec, access } }: Step & { readonly kind: "begin" }): Promise<void> {
    const { internal } = this.#site.spec;
    const movesBrokers = internal?.stage === "opened" && spec.internal?.stage === "used";
    const blocked = movesBrokers ? await blockedRoute(this.#site, internal.port) : undefined;
    if (blocked !== undefined)
      throw deployError([
        blocked,
        "The brokers have not moved. Open that port between the servers, and run the command again.",
      ]);
    this.#site = { ...this.#site, spec, access };
  }

  async #retire({ place, services, gate }: Step & { readonly kind: "retire" }): Promise<void> {
    const { spec } = this.#site;
    const staysMember = staysMemberOnly(spec, place);
    if (gate !== undefined) await this.#pass(gate);
    await this.#change(place, "stopping", dismissScript(spec, services, { staysMember }));
    await this.#drainAgain(brokersAmong(place, services));
  }

  async #companionStep(step: CompanionStep): Promise<void> {
    const { spec } = this.#site;
    const { companion } = step;
    switch (step.action) {
      case "upload": {
        const home = must(companion.ownRelease, "an own release").home(spec);
        const source = this.#options.source?.companions?.get(companion);
        return this.#stage(step.places, source, (_, release, top) => stageOwnReleaseScript(home, spec, release, top));
      }
      case "rewrite-unit": {
        const { activity, script } = must(companion.partOfBroker, "a part of the broker").rewriteUnit;
        return all(step.instances.map((one) => this.#change(one.place, activity, script(spec, one))));
      }
      case "install":
        return this.#installCompanion(companion, step.instances);
      case "remove":
        return this.#removeCompanion(step);
    }
  }

  async #installCompanion(companion: Companion, instances: readonly Instance[]): Promise<void> {
    const { source, timeoutMs, say } = this.#options;
    const { activity, script, outcome } = companion.install;
    const options = { fingerprint: ownFingerprint(source, companion), timeoutMs };
    // ZooKeeper changes first, because only the units tell the next run whether this step is done.
    await companion.monitoring?.begin(this.#site, say);
    for (const instance of instances) {
      await this.#change(instance.place, activity, script(this.#site.spec, instance, options));
      if (instance.starts && outcome !== undefined) this.#report(instance.place, outcome);
    }
  }

  async #removeCompanion({ companion, places, isLast }: CompanionStep & { readonly action: "remove" }): Promise<void> {
    const { monitoring, remove } = companion;
    if (isLast && monitoring !== undefined) {
      await changeServers(this.#site, places, monitoring.stop);
      await monitoring.end(this.#site, this.#options.say);
    }
    await changeServers(this.#site, places, remove);
  }

  #stage(places: readonly Place[], given: Source | undefined, scriptOf: typeof stageScript): Promise<void> {
    const source = must(given, "source of the tarball");
    const { release } = must(source.offer, "release");
    return source.withArchives(places, ({ path, topDirectory }, alike) =>
      all(
        alike.map(async (place) => {
          const script = scriptOf(this.#site.spec, release, topDirectory);
          await this.#change(place, "unpacking", script, { input: createReadStream(path), timeoutMs: UPLOAD_MS_MAX });
          this.#report(place, "unpacked");
        }),
      ),
    );
  }

  async #roll(updates: readonly Update[]): Promise<void> {
    for (let left = updates; left[0] !== undefined;) {
      const cluster = await this.#view(left.flatMap(({ place, stop }) => [place, ...brokersAmong(place, stop)]));
      const { next, rest } = nextInRoll(cluster, left);
      if (next.gate !== undefined) await this.#pass(next.gate);
      await this.#update(next);
      left = rest;
    }
  }

  async #update(update: Update): Promise<void> {
    const { spec, fleet } = this.#site;
    const { place } = update;
    fleet.checkLocks();
    const ssh = await fleet.login(place);
    this.#report(place, actionText(update));
    const since = await serverTime(ssh).catch((error: unknown) => {
      throw failure(place, "reading the clock", error);
    });
    let orders = await this.#settleOrders(update);
    let reason = await this.#attempt(update);
    // ZooKeeper may have started only with this update, and a broker may then have obeyed an order that is out of date.
    if (orders.kind === "no-quorum") {
      orders = await this.#settleOrders(update);
      if (reason !== undefined && this.#hasWithdrawn)
        reason = await this.#attempt(update, { ...restartOf(place, update.start.filter(isBroker)), gate: undefined });
    }
    if (orders.kind === "failed" && update.replaces !== undefined)
      this.#report(place, `failed to order ${someOf(update.replaces)} to stay out: ${printable(orders.reason)}`);
    if (reason === undefined) {
      if (isReversible(update)) await this.#change(place, "cleaning up", confirmScript(spec));
      await this.#acceptLosses(update);
      return this.#report(place, update.start.length > 0 ? "up" : "done");
    }
    const services = new Set([...update.start, ...update.files.map(({ file }) => file.service)]);
    const log = (await journalSince(ssh, [...services], since).catch(ignoreOperational)) ?? [];
    const outcome = await this.#afterFailure(update);
    throw deployError([
      multiline(`${placeText(place)} did not come up: ${reason}`),
      ...log.map((line) => `  | ${line}`),
      outcome,
    ]);
  }

  async #acceptLosses({ place, start }: Update): Promise<void> {
    const { givenUp: brokers = [], timeoutMs } = this.#options;
    const started = brokersAmong(place, start);
    if (brokers.length === 0 || started.length === 0) return;
    const removed = brokers.filter((id) => !brokersOf(this.#site.spec).some((broker) => broker.id === id));
    const givenUp = { brokers, removed, started: started.map(({ id }) => id), timeoutMs };
    const recover = (client: KafkaClient): Promise<string | undefined> =>
      recoverGivenUp(client, givenUp, (line) => this.#report(place, line));
    // A broker finds its logs missing only some time after it has registered, so the recovery is repeated.
    const reason = await this.#wait(`${placeText(place)}: waiting`, async () => {
      const recovery = withBrokers(this.#site, await this.#view(started), recover, TOOL_CLIENT_IDS.recover);
      const why = await recovery.catch((error: unknown) => {
        if (!isOperational(error)) throw error;
        return toError(error).message;
      });
      return { reason: why, isFinal: false };
    });
    if (reason === undefined) return;
    throw deployError([
      `${placeText(place)} does not serve the partitions that were given up: ${reason}`,
      `Accept their loss with odradek recover -f ${this.#site.spec.file}. Then run the command again to go on.`,
    ]);
  }

  #settleOrders(update: Update): Promise<Settlement> {
    return this.#settling.run(async () => {
      const settled = await settleOrders(this.#site, update);
      this.#hasWithdrawn ||= settled.kind === "done" && settled.hasWithdrawn;
      return settled;
    });
  }

  /** Runs the script of `applied`, and returns why the services of `update` are not up after it. */
  async #attempt(update: Update, applied = update): Promise<string | undefined> {
    const { spec, fleet } = this.#site;
    try {
      await (await fleet.login(update.place)).run(updateScript(spec, applied), { timeoutMs: STEP_SECONDS_MAX * 1000 });
      return await this.#awaitReturn(update);
    } catch (error) {
      if (errorCode(error) !== "ERR_REMOTE") throw failure(update.place, "the update", error);
      return toError(error).message;
    }
  }

  /** Returns a sentence on the server's state. */
  async #afterFailure(update: Update): Promise<Printable> {
    if (!isReversible(update)) return "Nothing on it was changed.";
    if (!isBelowFloor(update.savedRelease ?? update.release?.from)) return this.#undo(update);
    // The former release may misread what the new one has written, and must not run beside the upgraded servers.
    await this.#change(update.place, "cleaning up", confirmScript(this.#site.spec)).catch(ignoreOperational);
    return "It was not rolled back, because its former release is too old. Fix the cause, and run the command again.";
  }

  /** Returns a sentence on how it went. */
  async #undo(update: Update): Promise<Printable> {
    const { spec, fleet } = this.#site;
    this.#report(update.place, "did not come up, rolling back");
    try {
      const ssh = await fleet.login(update.place);
      const output = await ssh.run(undoScript(spec, update), { timeoutMs: STEP_SECONDS_MAX * 1000 });
      const start = ALL_SERVICES.filter((service) => output.includes(`@${service}\n`));
      // A service that was down before has no reason to come up now.
      if (start.length === 0 || update.gate === undefined) return "It was rolled back.";
      const reason = await this.#awaitReturn({ ...update, start });
      return reason === undefined
        ? "It was rolled back and is up again. The remaining nodes were not changed."
        : `It was rolled back, and is still not up: ${reason}`;
    } catch (error) {
      return multiline(`Rolling it back failed too: ${toError(error).message}`);
    }
  }

  /** Returns why the node is not back, as soon as a unit has given up. */
  async #awaitReturn(update: Update): Promise<string | undefined> {
    const ssh = await this.#site.fleet.login(update.place);
    let restartsBefore: number[] | undefined;
    return this.#wait(`${placeText(update.place)}: waiting`, async () => {
      const asked = [update.place, ...brokersAmong(update.place, update.start), ...(update.change?.running ?? [])];
      const [units, cluster] = await Promise.all([unitStates(ssh, servicesWith(update.start)), this.#view(asked)]);
      const before = (restartsBefore ??= update.start.map((service) => unitOf({ units }, service).restarts));
      for (const [index, service] of update.start.entries()) {
        const unit = unitOf({ units }, service);
        if (!isStarted(unit)) return { reason: `${service}.service has stopped`, isFinal: true };
        if (unit.restarts - (before[index] ?? 0) >= RESTARTS_MAX)
          return { reason: `${service}.service keeps exiting`, isFinal: true };
      }
      return { reason: absence(cluster, update) ?? (await pendingReload(this.#site, update)), isFinal: false };
    });
  }

  async #awaitExpiry(step: Step & { readonly kind: "expire-brokers" }): Promise<void> {
    const reason = await this.#wait("waiting", async () => {
      const ids = (await registeredBrokers(this.#site, step.members))?.filter((id) => !step.except.includes(id));
      if (ids === undefined) return { reason: "ZooKeeper does not respond", isFinal: false };
      return { reason: ids.length === 0 ? undefined : `broker ${someOf(ids)} is still registered`, isFinal: false };
    });
    if (reason === undefined) return;
    throw deployError([
      `The step "${stepTitle(step)}" is not done: ${reason}`,
      "Stop any broker that still uses these ZooKeeper members, and run the command again to go on.",
    ]);
  }

  async #askControllers(step: Step & { readonly kind: "quorum" }): Promise<void> {
    const voters = step.voters?.map(({ address }) => address) ?? [];
    const reason = await this.#wait("waiting", async () => ({
      reason: await attemptAction(this.#site, step.action, voters),
      isFinal: false,
    }));
    if (reason === undefined) return;
    throw deployError([
      `The step "${stepTitle(step)}" is not done: ${reason}`,
      `Nothing further was changed. odradek logs --file ${this.#site.spec.file} shows the controllers' logs. ` +
        "Run the command again to go on.",
    ]);
  }

  /** Repeats `attempt` until it succeeds. */
  async #askBrokers(step: Step, attempt: (client: KafkaClient) => Promise<void>): Promise<void> {
    const reason = await this.#wait("waiting", async () => {
      try {
        await withBrokers(this.#site, await this.#view(brokerHosts(this.#site.spec)), attempt);
        return { reason: undefined, isFinal: true };
      } catch (error) {
        if (!isOperational(error)) throw error;
        return { reason: printable(toError(error).message), isFinal: false };
      }
    });
    if (reason === undefined) return;
    throw deployError([
      `The step "${stepTitle(step)}" is not done: ${reason}`,
      "Keep the queue consumers stopped, and run the command again to go on. docs/operate/kafka-4.md lists the usual causes.",
    ]);
  }

  async #pass(gate: Gate): Promise<void> {
    const reason = await this.#wait("waiting", async () => {
      const cluster = await this.#view([...gate.members, ...(gate.controllers ?? []), ...gate.brokers]);
      return {
        reason: obstacle(cluster, gate),
        isFinal: false,
        bytesLeft: () => missingBytes(this.#site, cluster, gate.brokers),
      };
    });
    if (reason === undefined) return;
    throw deployError([
      `The cluster is not healthy: ${reason}`,
      `Nothing further was changed. odradek doctor -f ${this.#site.spec.file} looks for the cause. ` +
        "If replicas are still being copied, run the command again, or raise --timeout.",
    ]);
  }

  async #wait(label: string, check: () => Promise<Poll>): Promise<string | undefined> {
    const { clock, timers } = this.#site.host;
    const { timeoutMs, waitsForCopies = false, say } = this.#options;
    const beganAtMs = clock.monotonicMs();
    let limitMs = timeoutMs;
    let leastBytes = Infinity;
    for (let saidAtMs = beganAtMs; ;) {
      const { reason, isFinal, bytesLeft } = await check();
      if (reason === undefined || isFinal) return reason;
      this.#site.fleet.checkLocks();
      const nowMs = clock.monotonicMs();
      const waitedMs = nowMs - beganAtMs;
      if (waitedMs > limitMs) return `after ${Math.round(limitMs / 1000)} s, ${reason}`;
      if (nowMs - saidAtMs > WAITING_LINE_MS) {
        saidAtMs = nowMs;
        const bytes = waitsForCopies ? await bytesLeft?.() : undefined;
        if (bytes !== undefined && bytes < leastBytes) {
          leastBytes = bytes;
          limitMs = Math.min(waitedMs + timeoutMs, COPYING_MS_MAX);
        }
        const left = bytes === undefined ? "" : `; ${sizeText(bytes)} left to copy`;
        say(`      ${label} (${Math.round(waitedMs / 1000)} s): ${reason}${left}`);
      }
      await sleep(timers, POLL_MS);
    }
  }

  #view(nodes: readonly Broker[]): Promise<ClusterView> {
    return viewCluster(
      this.#site,
      nodes.map(({ address }) => address),
      nodes,
    );
  }

  #change(place: Place, what: string, script: Script, options?: RunOptions): Promise<void> {
    return changeServer(this.#site, place, what, script, options);
  }

  #report(place: Place, text: string): void {
    this.#options.say(`      ${placeText(place)}: ${text}`);
  }
}

/** Runs a script that changes a server. Throws ERR_DEPLOY. */
export async function changeServer(
  { fleet }: Site,
  place: Place,
  what: string,
  script: Script,
  options: RunOptions = { timeoutMs: STEP_SECONDS_MAX * 1000 },
): Promise<void> {
  fleet.checkLocks();
  try {
    await (await fleet.login(place)).run(script, options);
  } catch (error) {
    throw failure(place, what, error);
  }
}

export function changeServers(site: Site, places: readonly Place[], { activity, script }: Action): Promise<void> {
  return all(places.map((place) => changeServer(site, place, activity, script(site.spec))));
}

function deployError(lines: readonly Printable[]): OperationalError {
  return new OperationalError("ERR_DEPLOY", joined(lines, "\n"));
}

function failure(place: Place, what: string, error: unknown): Error {
  if (!(error instanceof OperationalError)) return toError(error);
  return deployError([joined([`${placeText(place)}: ${what} failed:`, error.text], " ")]);
}

/** Lets all of the work end, and reports every failure. */
export async function all(work: readonly Promise<void>[]): Promise<void> {
  const errors = (await Promise.allSettled(work)).flatMap((one) =>
    one.status === "rejected" ? toError(one.reason) : [],
  );
  const unexpected = errors.find((error) => !(error instanceof OperationalError));
  if (unexpected !== undefined) throw unexpected;
  if (errors.length > 0)
    throw deployError(errors.filter((error) => error instanceof OperationalError).map(({ text }) => text));
}
