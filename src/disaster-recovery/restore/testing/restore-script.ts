import { decodeClosed, isByRestore } from "../../../kafka/marks/closed.ts";
import type { GroupOffset, Manifest, TopicCopy } from "../../backup/format/manifest.ts";
import type { RestoreWay } from "../../rules/policies.ts";
import type { Acl } from "../../../kafka/protocol/acls.ts";
import { buildBatch } from "../../../kafka/records/build.ts";
import { copyRestoreId, encodeMark, markInConfig } from "../../../kafka/marks/marks.ts";
import { adviceOf } from "../plan/describe.ts";
import { planRestore } from "../plan/plan.ts";
import type { PlanStep } from "../plan/actions.ts";
import type { FoundGroup, FoundTopic, LiveTopic, TargetSurvey } from "../plan/survey.ts";
import { asTopicConfigs } from "../../rules/defaults.ts";
import { selectGroupConfigs } from "../select/select.ts";
import { SelectedRecords } from "../select/selected-records.ts";
import { NO_ACCESS, type RestoreOptions } from "../select/selection.ts";
import { targetOf } from "../select/target-partition.ts";

/**
 * Runs the planner's scenarios. A topic has one partition. In the backup, its ten records have the offsets 100 to 109.
 *
 *   backup|cluster topic NAME [CONFIG=VALUE...]     A later line replaces the one for the same name.
 *     in the cluster: partitions=N end=N writer=restore mark=created|existing|other saved-ms=N
 *     for a refill:   survivors=N newer=N
 *   backup|cluster group NAME TOPIC=OFFSET [members]
 *   backup|cluster zookeeper-group NAME TOPIC=OFFSET
 *   backup|cluster defaults static|dynamic [BROKER-CONFIG=VALUE...]
 *   backup|cluster user NAME [no-password]
 *   backup|cluster quota USER KEY=VALUE...
 *   backup|cluster group-config GROUP KEY=VALUE...
 *   backup|cluster acl USER topic=NAME
 *   plan WAY [topic=NAME] [OPTION...]               The options are those of RestoreOptions.
 */

type Fields = Record<string, string>;

const FIRST_OFFSET = 100;
const RECORDS = 10;
const BACKUP: Pick<Manifest, "id" | "reports"> = { id: "b", reports: [] };
const DEFAULTS = { "cleanup.policy": "delete", "retention.ms": "604800000" };
/** The temporary configs that only make the broker accept every batch. */
const NOT_SHOWN = /^(message\.timestamp|compression|max\.message|segment|min\.insync)\./;

export class RestoreScript {
  readonly #facts = new Map<string, Map<string, Fields>>();

  run(command: string): string[] {
    const [verb, kind, ...words] = command.split(" ");
    if (verb === "plan") return this.#plan(kind as RestoreWay, fieldsOf(words));
    const key = `${verb} ${kind}`;
    if (!/^(backup|cluster) (topic|defaults|group|zookeeper-group|user|quota|group-config|acl)$/.test(key))
      throw new Error(`unknown: ${command}`);
    this.#facts.set(key, new Map(this.#all(key)).set(words[0], fieldsOf(words.slice(1))));
    return [];
  }

  #all(key: string): [string, Fields][] {
    return [...(this.#facts.get(key) ?? [])];
  }

  #defaults(side: string): { dynamic: Fields; ofTopics: Fields } {
    const { static: inFiles, dynamic = {} } = Object.fromEntries(this.#all(`${side} defaults`));
    return { dynamic, ofTopics: { ...DEFAULTS, ...asTopicConfigs({ ...inFiles, ...dynamic }) } };
  }

  #zookeeperOffsets(side: string) {
    return this.#all(`${side} zookeeper-group`).flatMap(([group, offsets]) =>
      Object.entries(offsets).map(([topic, offset]) => ({ group, topic, partition: 0, offset: Number(offset) })),
    );
  }

  #plan(way: RestoreWay, { topic, ...flags }: Fields): string[] {
    const options: RestoreOptions = {
      directory: "/b",
      timeoutMs: 0,
      topics: topic?.split(","),
      ...Object.fromEntries(Object.keys(flags).map((name) => [name, true])),
    };
    const copies = this.#copies().filter(({ name }) => options.topics?.includes(name) ?? true);
    const manifest = { ...BACKUP, topics: copies } as Manifest;
    const topics = copies.map((copy) => ({
      way,
      name: copy.name,
      copy,
      restoreId: copyRestoreId(BACKUP, copy),
      partitions: [
        recordsOf([
          ...copy.groups,
          ...copy.zookeeperGroups.map((one) => ({ ...one, metadata: "", inZooKeeper: true })),
        ]),
      ],
    }));
    const access = this.#access("backup");
    const version = { groupConfigs: [...access.groupConfigs] };
    const groupConfigs = selectGroupConfigs(version, version, copies, options);
    const selected =
      way === "refill" ? { topics: [], access: NO_ACCESS } : { topics, access: { ...access, groupConfigs } };
    const clusterDefaults = this.#defaults("backup").dynamic;
    const plan = planRestore({ way, manifest, options, clusterDefaults, ...selected }, this.#survey(way, copies));
    return [
      ...plan.refusals.map((line) => `refusal: ${line}`),
      ...plan.steps
        .toSorted((a, b) => phaseOf(a) - phaseOf(b))
        .map((step) => `${step.kind} ${detailsOf(step)}`.trimEnd()),
      ...[
        ...plan.notices,
        ...plan.steps.flatMap((step) => step.notices ?? []),
        ...plan.forecast.notices,
        ...adviceOf(plan),
      ].map((line) => `notice: ${line}`),
      ...[...plan.problems, ...plan.forecast.problems].map((line) => `problem: ${line}`),
    ];
  }

  #copies(): TopicCopy[] {
    const files = [{ offset: FIRST_OFFSET, records: RECORDS, bytes: 0, crc32c: 0 }];
    return this.#all("backup topic").map(([name, configs], index) => ({
      name,
      configs,
      number: index + 1,
      topicId: null,
      seenMs: 0,
      replicationFactor: 1,
      inherited: this.#defaults("backup").ofTopics,
      zookeeperGroups: this.#zookeeperOffsets("backup").filter(({ topic }) => topic === name),
      partitions: [{ next: FIRST_OFFSET + RECORDS, complete: true, files }],
      groups: this.#all("backup group")
        .filter(([, offsets]) => name in offsets)
        .map(([group, offsets]) => ({ group, partition: 0, offset: Number(offsets[name]), metadata: "" })),
    }));
  }

  #access(side: string): typeof NO_ACCESS {
    const users = this.#all(`${side} user`).map(([name, fields]) => ({ name, copied: !("no-password" in fields) }));
    const allowed = {
      resourceType: "Topic",
      patternType: "Literal",
      host: "*",
      operation: "All",
      permission: "Allow",
    } as const;
    return {
      users,
      credentials: users.map(({ name }) => ({ name, credentials: {} })),
      quotas: this.#all(`${side} quota`).map(([user, fields]) => ({
        entity: { user },
        values: Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, Number(value)])),
      })),
      groupConfigs: this.#all(`${side} group-config`).map(([group, configs]) => ({ group, configs })),
      acls: this.#all(`${side} acl`).map(([user, { topic }]): Acl => ({
        ...allowed,
        name: topic,
        principal: `User:${user}`,
      })),
    };
  }

  #survey(way: RestoreWay, copies: readonly TopicCopy[]): TargetSurvey {
    const present = new Map(this.#all("cluster topic"));
    const existing = copies.filter(({ name }) => present.has(name));
    const { users, groupConfigs, ...access } = this.#access("cluster");
    const groups = new Map<string, FoundGroup>();
    for (const [group] of this.#all("backup group")) groups.set(group, { group, offsets: [], hasMembers: false });
    for (const [group, { members, ...fields }] of this.#all("cluster group")) {
      const offsets = Object.entries(fields).map(([topic, offset]) => ({
        topic,
        partition: 0,
        offset: Number(offset),
      }));
      groups.set(group, { group, offsets, hasMembers: members !== undefined });
    }
    return {
      wallMs: 60_000,
      isSource: way === "refill",
      replicasMax: 1,
      defaults: this.#defaults("cluster").ofTopics,
      dynamicDefaults: this.#defaults("cluster").dynamic,
      refusedDefaults: [],
      hasOtherTopics: present.size > existing.length,
      zookeeperOffsets: this.#zookeeperOffsets("cluster"),
      topics: new Map(existing.map((copy) => [copy.name, foundTopic(copy, present.get(copy.name))])),
      obstacles: new Map(),
      refusedConfigs: new Map(),
      live: way === "refill" ? existing.map((copy) => liveTopic(copy, present.get(copy.name))) : [],
      groups,
      access: {
        ...access,
        acceptsPasswords: true,
        users: users.map(({ name }) => name),
        groupConfigs: new Map(groupConfigs.map(({ group, configs }) => [group, configs])),
      },
    };
  }
}

function fieldsOf(words: readonly string[]): Fields {
  return Object.fromEntries(words.map((word) => `${word}=`.split("=")));
}

function recordsOf(groups: readonly GroupOffset[]): SelectedRecords {
  const batch = buildBatch(Array.from({ length: RECORDS }, () => ({ key: null, value: null, timestamp: 0 })));
  batch.writeBigInt64BE(BigInt(FIRST_OFFSET));
  const records = new SelectedRecords(groups);
  records.visit(batch, 0, batch.length);
  return records;
}

function foundTopic(copy: TopicCopy, fields: Fields): FoundTopic {
  const { partitions = 1, end, writer, mark, "saved-ms": savedMs } = fields;
  const restoreId = copyRestoreId(mark === "other" ? { id: "other" } : BACKUP, copy);
  const overrides = Object.fromEntries(Object.entries(fields).filter(([key]) => key.includes(".")));
  if (mark !== undefined) {
    overrides["retention.ms"] = "-1";
    overrides["retention.bytes"] = encodeMark({
      kind: "unfinished",
      restoreId,
      topic: mark === "existing" ? mark : "created",
    });
  }
  return {
    partitions: Number(partitions),
    replicationFactor: 1,
    overrides,
    effective: { ...DEFAULTS, ...overrides },
    used: end ? [{ partition: 0, start: 0, end: Number(end), writer: writer ? restoreId : "other" }] : [],
    saved: savedMs ? { "retention.ms": savedMs } : undefined,
  };
}

function liveTopic(copy: TopicCopy, { survivors = "0", newer = "0" }: Fields): LiveTopic {
  const [position, newerRecords] = [Number(survivors), Number(newer)];
  const survivedEnd = position === 0 ? 0 : FIRST_OFFSET + position;
  const end = survivedEnd + newerRecords;
  const untouched = {
    hasOtherRestore: false,
    hasBegun: false,
    firstRefilled: Infinity,
    skippedRecords: 0,
    abortedRecords: 0,
  };
  const positions = new Map(Array.from({ length: RECORDS + 1 }, (_, index) => [FIRST_OFFSET + index, index]));
  const loss = {
    copy,
    target: targetOf("/b", copy, { partition: 0, producerId: 1, records: RECORDS }),
    overlap: { ...untouched, position, survivedEnd, end, newerRecords, hasSurvivors: position > 0 },
    first: 0,
    hasUnreadable: false,
    scan: { selected: recordsOf([]), positions, lacksKeys: false },
  };
  const live = {
    topic: copy.name,
    partition: 0,
    bounds: { code: 0, start: 0, end },
    intact: [],
    loss,
    doubtful: undefined,
  };
  return { name: copy.name, copies: [copy], partitions: [live] };
}

/** Shows the steps in the order in which an executor takes them. */
function phaseOf({ kind }: PlanStep): number {
  return [/^(create|prepare|save-c|add-[dp])/, /^move/, /fill|copy/, /^offer/, /^(finish|set)/, /^add/].findIndex(
    (phase) => phase.test(kind),
  );
}

function detailsOf(step: PlanStep): string {
  const offsets = "offsets" in step ? step.offsets.map(({ topic, offset }) => `${topic}=${offset}`).join(" ") : "";
  switch (step.kind) {
    case "add-defaults":
      return valuesText(step.configs);
    case "move-zookeeper-offsets":
    case "offer-zookeeper-offsets":
      return step.offsets.map(({ group, topic, offset }) => `${group}:${topic}=${offset}`).join(" ");
    case "create-topic":
    case "save-configs":
      return `${step.topic} ${valuesText(step.configs)}`;
    case "prepare-topic":
    case "set-configs":
    case "finish-topic": {
      const values = Object.fromEntries(
        step.changes.map((one) => [one.name, "value" in one ? one.value : "(default)"]),
      );
      return `${step.kind === "finish-topic" ? step.topic.name : step.topic} ${valuesText(values)}`;
    }
    case "add-partitions":
      return `${step.topic} up to ${step.partitions}`;
    case "move-group":
    case "offer-offsets":
      return `${step.group.group} ${offsets}`;
    case "refill":
      return `${step.target.topic} from record ${step.overlap.position}`;
    case "fill":
      return `${step.target.topic} from offset ${step.from}`;
    case "copy-topic":
      return `${step.topic.name} ${step.partitions.map(({ start, end }) => `${start} to ${end}`).join()}`;
    case "add-group-configs":
      return `${step.group} ${valuesText(step.configs)}`;
    case "add-quota":
      return `${step.entity.user} ${valuesText(step.values)}`;
    case "add-user":
      return step.user.name;
    case "add-acl":
      return `${step.acl.principal} on ${step.acl.name}`;
  }
}

function valuesText(values: Readonly<Record<string, string | number>>): string {
  const shown = Object.entries(values).filter(([key]) => !NOT_SHOWN.test(key));
  return shown.map(([key, value]) => `${key}=${valueText(String(value))}`).join(" ");
}

function valueText(value: string): string {
  if (isByRestore(decodeClosed(value))) return "(closed)";
  const mark = markInConfig(value);
  if (mark?.kind === "unfinished") return `(unfinished, ${mark.topic})`;
  return mark?.kind === "suspended" ? `(suspended, ${mark.former})` : value;
}
