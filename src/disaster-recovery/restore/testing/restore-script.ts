import type { ConfigChange } from "../../../kafka/client/admin/cluster-admin.ts";
import { decodeClosed, isByRestore } from "../../../kafka/marks/closed.ts";
import { copyRestoreId, encodeMark, markInConfig } from "../../../kafka/marks/marks.ts";
import type { Acl } from "../../../kafka/protocol/acls.ts";
import { buildBatch } from "../../../kafka/records/build.ts";
import { lineIf } from "../../../lib/text/wording.ts";
import type { GroupOffset, Manifest, TopicCopy } from "../../backup/format/manifest.ts";
import { asTopicConfigs } from "../../rules/defaults.ts";
import type { RestoreWay } from "../../rules/policies.ts";
import { actionsOf, type RestorePlan, type SetUp, type TopicAction, type ZooKeeperChange } from "../plan/actions.ts";
import { adviceOf } from "../plan/describe.ts";
import { planRestore } from "../plan/plan.ts";
import type { FoundGroup, FoundTopic, LiveTopic, TargetSurvey } from "../plan/survey.ts";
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
      directory: options.directory,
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
      ...plan.refusals
        .flatMap(({ reason, details }) => (details.length > 0 ? details : reason))
        .map((line) => `refusal: ${line}`),
      ...stepsOf(plan).map((line) => line.trimEnd()),
      ...[
        ...plan.notices,
        ...actionsOf(plan, "set-configs").flatMap(({ notices }) => notices),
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
      downBrokers: [],
      topicNames: [...present.keys()],
      replacements: [],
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

/** The plan's changes, in the order in which a run makes them. */
function stepsOf(plan: RestorePlan): string[] {
  const { defaults, groups, access } = plan;
  const offsetsText = ({ group, offsets }): string =>
    `${group.group} ${offsets.map(({ topic, offset }) => `${topic}=${offset}`).join(" ")}`;
  const inZooKeeper = (verb: string, changes: readonly ZooKeeperChange[]): string[] =>
    lineIf(
      changes.length > 0,
      `${verb}-zookeeper-offsets ${changes.map(({ group, topic, offset }) => `${group}:${topic}=${offset}`).join(" ")}`,
    );
  return [
    ...lineIf(Object.keys(defaults).length > 0, `add-defaults ${valuesText(defaults)}`),
    ...actionsOf(plan, "copy", "renumber", "refill").flatMap(({ topic, setUp }) => setUpSteps(topic.name, setUp)),
    ...groups.moves.map((move) => `move-group ${offsetsText(move)}`),
    ...inZooKeeper("move", groups.zookeeperMoves),
    ...plan.topics.flatMap(writeSteps),
    ...inZooKeeper("offer", groups.zookeeperOffers),
    ...groups.offers.map((offer) => `offer-offsets ${offsetsText(offer)}`),
    ...actionsOf(plan, "renumber", "refill").flatMap(({ topic, finish }) =>
      finish ? `finish-topic ${topic.name} ${changesText(finish.changes)}` : [],
    ),
    ...actionsOf(plan, "set-configs").map(({ topic, changes }) => `set-configs ${topic.name} ${changesText(changes)}`),
    ...access.groupConfigs.map(({ group, configs }) => `add-group-configs ${group} ${valuesText(configs)}`),
    ...access.users.map(({ name }) => `add-user ${name}`),
    ...access.quotas.map(({ entity, values }) => `add-quota ${entity.user} ${valuesText(values)}`),
    ...access.acls.map(({ principal, name }) => `add-acl ${principal} on ${name}`),
  ];
}

function setUpSteps(topic: string, setUp: SetUp): string[] {
  if (setUp.kind === "create") return [`create-topic ${topic} ${valuesText(setUp.configs)}`];
  return [
    ...lineIf(setUp.savedConfigs !== undefined, `save-configs ${topic} ${valuesText(setUp.savedConfigs ?? {})}`),
    ...lineIf(setUp.changes.length > 0, `prepare-topic ${topic} ${changesText(setUp.changes)}`),
    ...lineIf(setUp.partitions !== undefined, `add-partitions ${topic} up to ${setUp.partitions}`),
  ];
}

function writeSteps(action: TopicAction): string[] {
  const { name } = action.topic;
  if (action.kind === "renumber") return action.fills.map(({ from }) => `fill ${name} from offset ${from}`);
  if (action.kind === "refill")
    return action.refills.map(({ overlap }) => `refill ${name} from record ${overlap.position}`);
  return action.kind === "copy"
    ? action.partitions.map(({ start, end }) => `copy-topic ${name} ${start} to ${end}`)
    : [];
}

function changesText(changes: readonly ConfigChange[]): string {
  return valuesText(
    Object.fromEntries(changes.map((change) => [change.name, "value" in change ? change.value : "(default)"])),
  );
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
