import { randomUUID } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import { apis } from "../../../kafka/protocol/apis.ts";
import { UsageError } from "../../../lib/error.ts";
import type { ClusterNode } from "../cluster.ts";
import type { FaultState, InjectionRule } from "../faults/fault-state.ts";
import { API_NAMES, ERROR_CODES } from "../faults/injection-names.ts";
import { TOPIC_FIELDS } from "../faults/request-topics.ts";
import { countHits, createTally } from "../faults/tally.ts";
import type { InjectOptions } from "../local-cluster.ts";
import { checkName, checkOptions, checkWhole, shown, unknownName } from "./checks.ts";
import { TemporaryDirectory } from "./temporary-directory.ts";

const INJECTIONS_MAX = 1000;
const TIMES_MAX = 1_000_000;
const DELAY_MS_MAX = 3_600_000;

/** The faults that a test has asked for, and what they mean for each node. */
export class FaultPlan {
  readonly kitClientId = `odradek-kit-${randomUUID()}`;
  readonly paused = new Set<number>();
  readonly isolated = new Set<number>();
  readonly leaderEpochs = new Map<string, number>();
  readonly #nodes: readonly ClusterNode[];
  readonly #isDisposable: boolean;
  readonly #injections = new Set<InjectionRule>();
  /** The hits of removed rules. */
  readonly #finalHits = new WeakMap<InjectionRule, number>();
  #tallies: TemporaryDirectory | undefined;
  #resets = 0;

  constructor(nodes: readonly ClusterNode[], isDisposable: boolean) {
    this.#nodes = nodes;
    this.#isDisposable = isDisposable;
  }

  readonly stateOf = (node: number): FaultState => ({
    node,
    host: {
      isPaused: this.paused.has(node),
      cutPorts: this.#nodes
        .filter(({ id }) => id !== node && (this.isolated.has(id) || this.isolated.has(node)))
        .flatMap(({ listens }) => listens.map(({ port }) => port)),
    },
    isIsolated: this.isolated.has(node),
    injections: [...this.#injections],
    isResetting: this.#resets > 0,
    leaderEpochs: [...this.leaderEpochs],
    kitClientId: this.kitClientId,
    isDisposable: this.#isDisposable,
  });

  /** Throws ERR_USAGE. */
  addInjection(options: InjectOptions): InjectionRule {
    const checked = checkInjection(options);
    if (this.#injections.size >= INJECTIONS_MAX)
      throw new UsageError(`inject: there are already ${INJECTIONS_MAX} injections: remove some, or call reset()`);
    const rule = { ...checked, tally: join((this.#tallies ??= new TemporaryDirectory()).path, randomUUID()) };
    createTally(rule.tally);
    this.#injections.add(rule);
    return rule;
  }

  hitsOf(rule: InjectionRule): number {
    return this.#finalHits.get(rule) ?? countHits(rule.tally, rule.times);
  }

  /** Runs `update`, which tells the nodes, before the hits are counted for the last time. */
  async removeInjections(rules: readonly InjectionRule[], update: () => Promise<void>): Promise<void> {
    const removed = rules.filter((rule) => this.#injections.delete(rule));
    await update();
    for (const rule of removed) {
      this.#finalHits.set(rule, this.hitsOf(rule));
      fs.rmSync(rule.tally, { force: true });
    }
  }

  clear(update: () => Promise<void>): Promise<void> {
    this.paused.clear();
    this.isolated.clear();
    return this.removeInjections([...this.#injections], update);
  }

  async whileResetting(update: () => Promise<void>, reset: () => Promise<void>): Promise<void> {
    this.#resets++;
    try {
      await update();
      await reset();
    } finally {
      this.#resets--;
      await update();
    }
  }

  async close(): Promise<void> {
    await this.#tallies?.remove();
  }
}

function checkInjection(options: InjectOptions): Omit<InjectionRule, "tally"> {
  checkOptions("inject", options, ["api", "error", "delayMs", "disconnect", "topic", "times"]);
  const { error, delayMs, disconnect = false, topic, times } = options;
  checkName("inject: api", options.api);
  const api = Object.values(apis).find(({ name }) => name.toLowerCase() === options.api.toLowerCase());
  if (api === undefined) throw unknownName("inject: unknown api", options.api, API_NAMES);
  if (typeof disconnect !== "boolean")
    throw new UsageError(`inject: disconnect: expected true or false, not ${shown(disconnect)}`);
  if (error === undefined && delayMs === undefined && !disconnect)
    throw new UsageError("inject: give error, delayMs or disconnect");
  if (error !== undefined && disconnect) throw new UsageError("inject: give error or disconnect, not both");
  checkWhole("inject: delayMs", delayMs, 0, DELAY_MS_MAX);
  checkWhole("inject: times", times, 1, TIMES_MAX);
  if (topic !== undefined) {
    checkName("inject: topic", topic);
    if (!TOPIC_FIELDS.has(api.name))
      throw new UsageError(
        `inject: topic does not work with ${api.name}, only with ${[...TOPIC_FIELDS.keys()].join(", ")}`,
      );
  }
  const errorCode = error === undefined ? undefined : errorCodeOf(error);
  return { apiKey: api.key, topic, errorCode, disconnect, delayMs: delayMs ?? 0, times };
}

function errorCodeOf(error: string | number): number {
  const found = [...ERROR_CODES].find(([name, code]) => name === error || code === error);
  if (found !== undefined) return found[1];
  const names = [...ERROR_CODES.keys()];
  throw unknownName("inject: unknown error", String(error), names, "expected a name such as NOT_ENOUGH_REPLICAS");
}
