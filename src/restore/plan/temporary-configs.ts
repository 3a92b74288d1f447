import { outcomeText, type ConfigChange, type AdminOutcome } from "../../kafka/client/cluster-admin.ts";
import { brokerError } from "../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { configsGroupOf } from "../../kafka/protocol/restore-groups.ts";
import { isRetentionSuspended, suspendedKeys, suspendRetention } from "../../marks/suspended-retention.ts";
import { must } from "../../lib/assert.ts";
import { errorCode, OperationalError } from "../../lib/error.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { counted, sizeText, someOf } from "../../lib/text/wording.ts";
import { readSettings, type TopicSettings } from "../../backup/cluster-reads.ts";
import type { Manifest } from "../../backup/format/manifest.ts";
import { markOf } from "../../backup/unfinished-restores.ts";
import { changesBetween, restorableConfigs, tooFewReplicasLine, type Configs } from "../../backup/topic-configs.ts";
import { REQUESTS_AT_ONCE, type Transfer } from "../../backup/transfer.ts";
import type { RestoreOptions, TopicPlan } from "../select/select.ts";
import { MERGED_BYTES_MAX } from "../client/rebatcher.ts";
import type { TargetTopic } from "./topics.ts";

/**
 * While a topic is filled, it has configs under which the broker accepts every record and deletes none. Its own configs
 * follow at the end: the backup's, or for a topic that was there before, those that it had. These wait meanwhile in the
 * metadata of a group's offsets, so that a run which is killed loses nothing.
 */

/** Kafka 3.6 added the last two, and 4.0 removed the first. */
const TIME_LIMITS = ["difference", "before", "after"].map((name) => `message.timestamp.${name}.max.ms`);
const LONG_MAX = "9223372036854775807";
const INT_MAX = 0x7fff_ffff;
const SEGMENT_BYTES_DEFAULT = 1024 ** 3;
/** Brokers apply a changed config a moment after they report it. */
const APPLY_MS = 1000;
const NO_LIMITS: Configs = { "retention.ms": "-1", "retention.bytes": "-1" };

export class TargetConfigs {
  readonly #transfer: Transfer;
  readonly #options: RestoreOptions;
  /** Holds the configs of topics that were there before. */
  readonly #group: string;
  readonly #replicasMax: number;
  /** By the configs that were offered, the reason for each that the cluster refuses. */
  readonly #refused = new Map<string, Promise<Map<string, string>>>();

  constructor(transfer: Transfer, options: RestoreOptions, manifest: Manifest, replicasMax: number) {
    this.#transfer = transfer;
    this.#options = options;
    this.#group = configsGroupOf(manifest);
    this.#replicasMax = replicasMax;
  }

  /** Runs `fill` under the temporary configs. They stay if it fails, because the next run goes on from them. */
  async withTemporary<Result>(topics: readonly TargetTopic[], fill: () => Promise<Result>): Promise<Result> {
    if (this.#transfer.isDryRun) {
      await forEach(topics, REQUESTS_AT_ONCE, (topic) => this.#preview(topic));
      return fill();
    }
    try {
      await this.#prepare(topics);
      const result = await fill();
      await this.#finish(topics);
      return result;
    } catch (error) {
      noticeUnfinished(this.#transfer, topics.filter(mayHaveTemporaryConfigs).map(nameOf));
      throw error;
    }
  }

  /** Has the brokers validate the changes of a real run, and gives its warnings. */
  async #preview({ plan, existing, needsRecords }: TargetTopic): Promise<void> {
    const replicas = existing?.replicationFactor ?? this.#replicasOf(plan);
    if (existing === undefined) await this.#create(plan);
    else {
      if (needsRecords) await this.#suspend(plan, existing.settings, replicas);
      await this.#addPartitions(plan, existing.partitions);
    }
    const hasOwnConfigs = existing !== undefined && markOf(plan, existing.settings) === undefined;
    // The source's defaults stand in for this cluster's, which only an existing topic shows.
    const own = hasOwnConfigs
      ? { ...existing.settings.overrides, ...existing.settings.effective }
      : { ...plan.copy.inherited, ...restorableConfigs(plan.copy, replicas) };
    if (hasOwnConfigs && !plan.isRefill) this.#compare(plan, own, replicas, false);
    if (needsRecords) this.#warn(plan, this.#withOptions(own), replicas);
  }

  #withOptions(configs: Configs): Configs {
    return this.#options.keepRecords === true ? { ...configs, ...NO_LIMITS } : configs;
  }

  async #addPartitions({ name, partitions }: TopicPlan, present: number): Promise<void> {
    if (present >= partitions.length) return;
    const { admin, isDryRun } = this.#transfer;
    const outcome = await admin.cluster.createPartitions(
      { topic: name, count: partitions.length },
      { validateOnly: isDryRun },
    );
    requireDone(`add partitions to ${name}`, outcome);
  }

  /** Creates the missing topics and partitions, and gives every topic that needs records the configs for a restore. */
  async #prepare(topics: readonly TargetTopic[]): Promise<void> {
    const { client } = this.#transfer.admin;
    const unfinished = topics.filter(({ existing, needsRecords }) => existing === undefined || needsRecords);
    await forEach(topics, REQUESTS_AT_ONCE, async (topic) => {
      const { existing, plan, needsRecords } = topic;
      if (existing === undefined) return this.#create(plan);
      if (needsRecords) await this.#suspend(plan, existing.settings, existing.replicationFactor);
      else if (this.#options.keepRecords === true) await this.#removeLimits(plan, existing.settings);
      await this.#addPartitions(plan, existing.partitions);
    });
    await this.#settled(unfinished, true);
    if (unfinished.some(({ existing }) => existing !== undefined)) await client.pause(APPLY_MS);
  }

  /** A topic with temporary configs loses its limits when it is finished. */
  async #removeLimits(plan: TopicPlan, settings: TopicSettings): Promise<void> {
    if (keepsAllRecords(settings) || markOf(plan, settings) !== undefined) return;
    requireDone(`set the configs of ${plan.name}`, await this.#alter(plan.name, changesBetween({}, NO_LIMITS)));
  }

  /** Gives the topics their own configs, and warns of what those will do to the restored records. */
  async #finish(topics: readonly TargetTopic[]): Promise<void> {
    const { admin } = this.#transfer;
    const current = await readSettings(admin, topics.map(nameOf));
    const marked = topics.flatMap((topic) => {
      const settings = must(current.get(nameOf(topic)), "the topic's configs");
      const mark = markOf(topic.plan, settings);
      return mark === undefined ? [] : { ...topic, settings, mark };
    });
    const hasSaved = marked.some(({ mark }) => mark === "existing");
    const saved = hasSaved ? await admin.groups.offsets(this.#group) : [];
    await forEach(marked, REQUESTS_AT_ONCE, async ({ plan, settings, mark, existing }) => {
      const { name } = plan;
      const former = mark === "existing" ? savedConfigs(saved, name) : undefined;
      const replicas = existing?.replicationFactor ?? this.#replicasOf(plan);
      const own = this.#withOptions(former ?? fallbackConfigs(plan, replicas));
      const present = restorableConfigs({ configs: settings.overrides, replicationFactor: replicas }, replicas);
      // The run that created the topic may have had another version of its configs.
      const wasCreatedEarlier = mark === "created" && existing !== undefined;
      const keys = wasCreatedEarlier
        ? Object.keys({ ...present, ...own })
        : Object.keys(temporaryConfigs(plan, replicas, TIME_LIMITS)).filter((key) => key in present);
      const changes = keys.map((key): ConfigChange => {
        const value = own[key];
        return value === undefined ? { kind: "delete", name: key } : { kind: "set", name: key, value };
      });
      let outcome = await this.#alter(name, changes);
      if (outcome.code !== ErrorCode.NONE)
        outcome = await this.#alter(name, await this.#acceptable(name, changes, present));
      requireDone(`set the configs of ${name}`, outcome);
    });
    const final = await this.#settled(marked, false);
    if (hasSaved) await this.#forget(saved.filter(({ topic }) => final.has(topic)));
    const marks = new Map(marked.map(({ plan, mark }) => [plan, mark]));
    const suspended: string[] = [];
    for (const { plan, existing } of topics) {
      const { name } = plan;
      const { effective, overrides } = must(final.get(name) ?? current.get(name), "the topic's configs");
      const replicas = existing?.replicationFactor ?? this.#replicasOf(plan);
      if (isRetentionSuspended(overrides)) suspended.push(name);
      if (!plan.isRefill) this.#compare(plan, { ...overrides, ...effective }, replicas, marks.get(plan) === "created");
      if (marks.has(plan)) this.#warn(plan, effective, replicas);
    }
    noticeSuspended(this.#transfer, suspended);
  }

  #replicasOf({ copy }: TopicPlan): number {
    return Math.min(copy.replicationFactor, this.#replicasMax);
  }

  async #create(plan: TopicPlan): Promise<void> {
    const { name } = plan;
    const before = plan.copy.replicationFactor;
    const replicationFactor = this.#replicasOf(plan);
    const own = restorableConfigs(plan.copy, replicationFactor);
    const refused = await this.#refusedOf(name, own);
    for (const [key, reason] of refused)
      this.#transfer.notice(
        `Topic ${name} is restored without ${key}=${own[key]}, which this cluster refuses: ${reason}`,
      );
    if (replicationFactor < before)
      this.#transfer.notice(
        `Topic ${name} gets a replication factor of ${replicationFactor} instead of ${before}, because there are no ` +
          `more machines. Raise it later with odradek topics alter ${name} --replication-factor ${before}.`,
      );
    const unknown = await this.#refusedOf(name, Object.fromEntries(TIME_LIMITS.map((key) => [key, LONG_MAX])));
    const timeLimits = TIME_LIMITS.filter((key) => !unknown.has(key));
    const configs = new Map([
      ...Object.entries(own).filter(([key]) => !refused.has(key)),
      ...Object.entries(temporaryConfigs(plan, replicationFactor, timeLimits)),
    ]);
    const topic = { name, partitions: plan.partitions.length, replicationFactor, configs };
    const outcome = await this.#transfer.admin.cluster.createTopic(topic, { validateOnly: this.#transfer.isDryRun });
    // An earlier request may have created it. `#settled` finds out whose it is.
    if (outcome.code !== ErrorCode.TOPIC_ALREADY_EXISTS) requireDone(`create topic ${name}`, outcome);
  }

  async #suspend(plan: TopicPlan, settings: TopicSettings, replicas: number): Promise<void> {
    const { name } = plan;
    const timeLimits = TIME_LIMITS.filter((key) => key in settings.effective);
    const configs = temporaryConfigs(plan, replicas, timeLimits);
    // A live topic must go on accepting the batches of its own producers.
    if (plan.isRefill) {
      const acceptedBytes = Number(settings.effective["max.message.bytes"] ?? 0);
      for (const key of ["max.message.bytes", "segment.bytes"])
        configs[key] = String(Math.max(Number(configs[key]), acceptedBytes));
    }
    const mark = markOf(plan, settings);
    const replaced = Object.fromEntries(Object.entries(settings.overrides).filter(([key]) => key in configs));
    if (plan.isRefill && this.#options.append === true)
      await this.#saveSuspended(name, mark === undefined ? replaced : await this.#saved(name));
    else if (mark === undefined) await this.#save(name, replaced);
    if (mark !== "created") configs["retention.bytes"] = String(plan.producerId + 1);
    const changes = Object.entries(configs).map(([key, value]): ConfigChange => ({ kind: "set", name: key, value }));
    requireDone(`prepare topic ${name}`, await this.#alter(name, changes));
  }

  async #save(topic: string, own: Configs): Promise<void> {
    if (this.#transfer.isDryRun) return;
    const offset = { topic, partition: 0, offset: 0, metadata: JSON.stringify(own) };
    const [code = ErrorCode.NONE] = await this.#transfer.admin.groups.resetOffsets(this.#group, [offset]);
    requireDone(`save the configs of ${topic} in group ${this.#group}`, { code, message: null });
  }

  /** Whichever run finishes the topic then leaves its retention suspended. It also does if the saved configs have expired. */
  async #saveSuspended(topic: string, own: Configs | undefined): Promise<void> {
    if (own !== undefined) await this.#save(topic, suspendRetention(own));
    this.#transfer.notice(
      `Topic ${topic}: --append puts old records behind newer ones, so a retention.bytes would delete the newer ones first. ` +
        "Raise any such limit before you confirm the topic's retention.",
    );
  }

  async #saved(name: string): Promise<Configs | undefined> {
    return savedConfigs(await this.#transfer.admin.groups.offsets(this.#group), name);
  }

  #alter(name: string, changes: readonly ConfigChange[]): Promise<AdminOutcome> {
    return this.#transfer.admin.cluster.alterConfigs({ type: "topic", name }, changes, {
      validateOnly: this.#transfer.isDryRun,
    });
  }

  /** Resets each config whose value the cluster refuses. The user was told when the topic was created. */
  async #acceptable(name: string, changes: readonly ConfigChange[], present: Configs): Promise<ConfigChange[]> {
    const { cluster } = this.#transfer.admin;
    const accepted = await Promise.all(
      changes.map(async (change): Promise<ConfigChange> => {
        const { code } = await cluster.alterConfigs({ type: "topic", name }, [change], { validateOnly: true });
        const isRefused = code === ErrorCode.INVALID_CONFIG || code === ErrorCode.INVALID_REQUEST;
        return isRefused ? { kind: "delete", name: change.name } : change;
      }),
    );
    return accepted.filter((change) => change.kind !== "delete" || change.name in present);
  }

  /** Deletes the saved configs. The group goes with the last of them. */
  async #forget(saved: readonly { readonly topic: string; readonly partition: number }[]): Promise<void> {
    const { groups } = this.#transfer.admin;
    try {
      await groups.deleteOffsets(this.#group, saved);
      if ((await groups.offsets(this.#group)).length === 0) await groups.delete([this.#group]);
    } catch (error) {
      if (errorCode(error) !== "GROUP_ID_NOT_FOUND") throw error;
    }
  }

  #refusedOf(name: string, configs: Configs): Promise<Map<string, string>> {
    const validate = async (entries: readonly (readonly [string, string])[]): Promise<string | undefined> => {
      const topic = { name, partitions: 1, replicationFactor: 1, configs: new Map(entries) };
      const outcome = await this.#transfer.admin.cluster.createTopic(topic, { validateOnly: true });
      // Any other error is not about the configs, and comes again when the topic is created.
      return outcome.code === ErrorCode.INVALID_CONFIG ? outcomeText(outcome) : undefined;
    };
    const find = async (): Promise<Map<string, string>> => {
      const refused = new Map<string, string>();
      const entries = Object.entries(configs);
      if (entries.length === 0 || (await validate(entries)) === undefined) return refused;
      for (const entry of entries) {
        const reason = await validate([entry]);
        if (reason !== undefined) refused.set(entry[0], reason);
      }
      return refused;
    };
    const key = JSON.stringify(configs);
    const found = this.#refused.get(key) ?? find();
    this.#refused.set(key, found);
    return found;
  }

  /** Waits until the brokers report the topics with the mark of this restore, or without it. */
  async #settled(topics: readonly TargetTopic[], marked: boolean): Promise<Map<string, TopicSettings>> {
    const { admin } = this.#transfer;
    const lagging = (found: ReadonlyMap<string, TopicSettings>): TargetTopic | undefined =>
      topics.find((topic) => {
        const settings = must(found.get(nameOf(topic)), "the topic's configs");
        return settings.code !== ErrorCode.NONE || (markOf(topic.plan, settings) !== undefined) !== marked;
      });
    const found = await admin.client.retry({ again: (result) => lagging(result) !== undefined }, () =>
      readSettings(admin, topics.map(nameOf)),
    );
    const other = lagging(found);
    if (other === undefined) return found;
    throw new OperationalError(
      "ERR_RESTORE",
      `topic ${nameOf(other)} was created, changed or deleted by another client during the restore. Run it again`,
    );
  }

  /** Names the configs that differ from the source's. A topic that the restore created can differ only by defaults. */
  #compare(plan: TopicPlan, effective: Configs, replicas: number, isCreated: boolean): void {
    const { name } = plan;
    const { inherited } = plan.copy;
    const suspended = [...suspendedKeys(effective), ...suspendedKeys(plan.copy.configs)];
    const differing = Object.entries({ ...inherited, ...(!isCreated && restorableConfigs(plan.copy, replicas)) })
      .filter(([key]) => this.#options.keepRecords !== true || !key.startsWith("retention."))
      .filter(([key]) => !suspended.includes(key))
      .filter(([key, value]) => value !== (effective[key] ?? value));
    for (const [key, value] of differing)
      this.#transfer.notice(
        isCreated
          ? `Topic ${name}: ${key} is ${effective[key]} by this cluster's default, and was ${value} by the source's.`
          : `Topic ${name} existed, and keeps ${key}=${effective[key]}. For the backup's value, run ` +
              `odradek topics alter ${name} --set ${key}=${value}`,
      );
  }

  #warn({ name, partitions, isRefill }: TopicPlan, effective: Configs, replicas: number): void {
    const notice = (text: string): void => this.#transfer.notice(`Topic ${name}: ${text}`);
    for (const line of tooFewReplicasLine(Number(effective["min.insync.replicas"]), replicas)) notice(line);
    if (effective["cleanup.policy"]?.includes("delete") !== true) return;
    const [ms, bytes] = [Number(effective["retention.ms"]), Number(effective["retention.bytes"])];
    const nowMs = this.#transfer.admin.client.host.clock.wallMs();
    const advice = retentionAdvice(isRefill, this.#transfer.isDryRun);
    if (ms >= 0 && partitions.some(({ oldestMs }) => nowMs - oldestMs > ms))
      notice(`retention.ms=${ms} will delete restored records that are older than that. ${advice}`);
    else if (bytes >= 0 && partitions.some((partition) => partition.bytes > bytes))
      notice(`retention.bytes=${bytes} will delete restored records beyond ${sizeText(bytes)} a partition. ${advice}`);
  }
}

export function keepsAllRecords({ overrides }: TopicSettings): boolean {
  return Object.entries(NO_LIMITS).every(([key, value]) => overrides[key] === value);
}

function retentionAdvice(isRefill: boolean, isDryRun: boolean): string {
  if (isDryRun) return "Add --keep-records to keep them.";
  return isRefill
    ? "Raise it now to keep them."
    : "To keep them, raise it now, or restore again at once with --keep-records.";
}

function mayHaveTemporaryConfigs({ plan, existing, needsRecords }: TargetTopic): boolean {
  if (existing === undefined || needsRecords) return true;
  return markOf(plan, existing.settings) !== undefined;
}

function noticeUnfinished(transfer: Transfer, topics: readonly string[]): void {
  if (topics.length === 0) return;
  transfer.notice(
    `The restore may have left ${counted(topics.length, "topic")} (${someOf(topics.toSorted())}) with temporary configs, ` +
      "under which retention deletes nothing. To finish it and give each topic its own configs, " +
      "fix the error and run the same command again.",
  );
}

export function noticeSuspended(transfer: Transfer, topics: readonly string[]): void {
  if (topics.length === 0) return;
  transfer.notice(
    `Retention and compaction are suspended for ${counted(topics.length, "topic")} (${someOf(topics.toSorted())}). ` +
      "To see what they would delete and turn them on, run odradek retention confirm",
  );
}

function savedConfigs(offsets: readonly { topic: string; metadata: string }[], name: string): Configs | undefined {
  const text = offsets.find(({ topic }) => topic === name)?.metadata;
  return text === undefined ? undefined : (JSON.parse(text) as Configs);
}

/** For a topic whose own configs were not saved, or have expired. The backup's must not delete a live topic's records. */
function fallbackConfigs({ copy, isRefill }: TopicPlan, replicas: number): Configs {
  const stored = restorableConfigs(copy, replicas);
  return isRefill ? suspendRetention(stored) : stored;
}

function temporaryConfigs(plan: TopicPlan, replicas: number, timeLimits: readonly string[]): Record<string, string> {
  const largest = plan.partitions.reduce((most, { largestBatchBytes }) => Math.max(most, largestBatchBytes), 0);
  // A batch that is compressed again can grow.
  const batchBytesMax = Math.min(INT_MAX, 2 * (largest + MERGED_BYTES_MAX));
  const segmentBytes = Number(plan.copy.configs["segment.bytes"] ?? SEGMENT_BYTES_DEFAULT);
  return {
    "retention.ms": "-1",
    "retention.bytes": String(plan.producerId),
    "message.timestamp.type": "CreateTime",
    ...Object.fromEntries(timeLimits.map((key) => [key, LONG_MAX])),
    "compression.type": "producer",
    "max.message.bytes": String(batchBytesMax),
    "segment.bytes": String(Math.max(segmentBytes, batchBytesMax)),
    // The applications of a live topic rely on these two.
    ...(!plan.isRefill && { "cleanup.policy": "delete", "min.insync.replicas": replicas > 2 ? "2" : "1" }),
  };
}

function nameOf({ plan }: TargetTopic): string {
  return plan.name;
}

function requireDone(what: string, { code, message }: AdminOutcome): void {
  if (code !== ErrorCode.NONE) throw brokerError(`failed to ${what}`, code, message);
}
