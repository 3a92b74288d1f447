// Prints, as JSON, the estimate of each shape of client state divided by the heap that it takes. It needs
// `node --expose-gc --single-threaded`, since V8's background threads allocate and keep objects alive.
import { getHeapStatistics } from "node:v8";
import { ZERO_UUID } from "../../../src/codec/model.ts";
import { World } from "../../../src/host/sim/world.ts";
import { StatePool } from "../../../src/host/state-limits.ts";
import { RefusalHistory } from "../../../src/kafka/broker/histories/refusal-history.ts";
import { ShareSessions } from "../../../src/kafka/broker/share-fetch/share-sessions.ts";
import type { ShareGroupSettings } from "../../../src/kafka/config/share-group-config.ts";
import type { Now } from "../../../src/kafka/coordinators/deadlines.ts";
import { GroupCore } from "../../../src/kafka/coordinators/group/group-core.ts";
import { GroupLoad } from "../../../src/kafka/coordinators/group/group-load.ts";
import { encodeRecord } from "../../../src/kafka/coordinators/group/group-records.ts";
import { GroupHistories } from "../../../src/kafka/coordinators/group/history/histories.ts";
import { testEnvironment } from "../../../src/kafka/coordinators/group/testing/consumer-environment.ts";
import { TransactionCore } from "../../../src/kafka/coordinators/transaction/transaction-core.ts";
import { decodeSnapshot, encodeSnapshot } from "../../../src/kafka/log/producers/producer-snapshot.ts";
import { ProducerState } from "../../../src/kafka/log/producers/producer-state.ts";
import type { RequestContext } from "../../../src/kafka/network/request.ts";
import { ErrorCode } from "../../../src/kafka/protocol/error-codes.ts";
import { AcknowledgeType } from "../../../src/kafka/protocol/messages/share-fetch.ts";
import type { ShareStateStore } from "../../../src/kafka/protocol/share-state.ts";
import { buildBatch } from "../../../src/kafka/records/build.ts";
import type { Partition } from "../../../src/kafka/replication/partition.ts";
import { AclIndex } from "../../../src/kafka/security/acl/acl-index.ts";
import { SharePartitions } from "../../../src/kafka/share/share-partitions.ts";
import type { LetterWriter } from "../../../src/kafka/share/dead-letter-outbox.ts";
import { ShareWindow } from "../../../src/kafka/share/share-window.ts";
import { decodeAcls, encodeAcls } from "../../../src/kafka/znodes/acl.ts";
import { must } from "../../../src/lib/assert.ts";
import { ZXID_ZERO } from "../../../src/zookeeper/protocol/ids.ts";
import { DataTree } from "../../../src/zookeeper/tree/tree.ts";
import { WatchMode, WatchTable } from "../../../src/zookeeper/tree/watches.ts";

interface State {
  readonly bytes: number;
  /** What takes the memory, unless this object does. */
  readonly core?: object;
}

/** Halfway between two sizes at which a Map doubles. */
const COUNT = 1500;
const range = (length: number): number[] => Array.from({ length }, (_, index) => index);
const now = (): Now => ({ ms: performance.now(), wallMs: Date.now() });
/** A flat string of its own, as decoding makes them. */
const decoded = (text: string): string => Buffer.from(text).toString();
const usual = (index: number): string => decoded(`${index}`.padEnd(40, "x"));
const chinese = (index: number): string => decoded(`${index}`.padEnd(200, "名"));
let names = 0;
/** V8 keeps one copy of equal keys, even of different Maps, so the worst case has none that are equal. */
const unique = (): string => decoded(`${names++}`.padEnd(40, "u"));
/** As long as a string in a request may be. */
const longest = (index: number): string => decoded(`${index}`.padEnd(10_900, "名"));

function producers(batches: number, isLoaded = false): State {
  const state = new ProducerState();
  for (const producerId of range(COUNT))
    for (const baseSequence of range(batches)) {
      const batch = buildBatch([{ key: null, value: null, timestamp: Date.now() }], {
        producerId,
        producerEpoch: 0,
        baseSequence,
      });
      state.apply(batch, 0, batch.length, Date.now());
    }
  if (isLoaded) state.reset(1, decodeSnapshot(encodeSnapshot(state.producers)));
  return state;
}

function transactions(stage: "new" | "open" | "written" | "committed", name = usual, partitionCount = 1): State {
  const core = new TransactionCore({ rules: { timeoutMsMax: 1, idExpirationMs: 1 }, partitionCount: 1 });
  core.loading(0, 0);
  core.loaded(0, new Map());
  const submit = (request: Parameters<typeof core.submit>[0]): void => {
    core.submit(request, 1, now());
    for (const effect of core.effects)
      if (effect.kind === "append" && effect.token !== undefined) core.appended(effect.token, ErrorCode.NONE, now());
      else if (effect.kind === "markers")
        core.markersWritten(
          effect.token,
          effect.partitions.map((one) => ({ ...one, error: ErrorCode.NONE })),
          now(),
        );
    core.effects.length = 0;
  };
  for (const producerId of range(COUNT)) {
    const producer = { transactionalId: name(producerId), producerId, producerEpoch: 0 };
    const topic = usual(0);
    const partitions = range(partitionCount).map((partition) => ({ topic, partition }));
    submit({ kind: "init", ...producer, timeoutMs: 1, current: undefined, unusedProducerId: producerId });
    if (stage !== "new") submit({ kind: "add", ...producer, partitions });
    const written = partitions.map((at) => ({ ...at, begin: { leaderEpoch: 0, offset: producerId } }));
    if (stage === "written" || stage === "committed") core.verify({ ...producer, partitions: written }, now());
    if (stage === "committed") submit({ kind: "end", ...producer, committed: true });
  }
  return { core, bytes: core.bytes("ids") + core.bytes("open") };
}

type GroupStep = (core: GroupCore, groupId: string) => void;

function groups(
  count: number,
  steps: readonly GroupStep[],
  { name = usual, isLoaded = false, hasHistories = false } = {},
): State {
  const rules = {
    minSessionTimeoutMs: 0,
    maxSessionTimeoutMs: 900_000,
    initialRebalanceDelayMs: 0,
    maxSize: 100,
    offsetMetadataCharsMax: 4096,
    offsetsRetentionMs: 900_000,
  };
  const histories = new GroupHistories({ bytesMax: Infinity, admits: () => hasHistories });
  const consumers = testEnvironment({ events: 48, jobs: 1 });
  const core = new GroupCore({ rules, consumers, partitionCount: 1, histories });
  core.loading(0, 0);
  core.loaded(0, 0, [], now());
  const load = new GroupLoad();
  for (const index of range(count))
    for (const step of steps) {
      step(core, name(index));
      core.expire(now());
      for (const effect of core.effects) {
        if (effect.kind !== "append" || effect.token === undefined) continue;
        if (effect.producer !== undefined) core.staged(effect.token, index);
        core.appended(effect.token, ErrorCode.NONE, index, now());
        if (!isLoaded) continue;
        const batch = buildBatch(
          effect.records.map((record) => ({ ...must(encodeRecord(record), "a record"), timestamp: 0 })),
        );
        load.batch(batch, 0, batch.length);
      }
      core.effects.length = 0;
    }
  if (isLoaded) {
    core.unloaded(0, now());
    core.loading(0, 1);
    core.loaded(0, 1, load.finish(), now());
  }
  core.effects.length = 0;
  return { core, bytes: core.usage.groupBytes + core.usage.memberBytes + histories.bytes() };
}

function commit(count: number, { topics = 1, metadata = "", isStaged = false, byMember = false } = {}): GroupStep {
  return (core, groupId) => {
    const partitions = range(topics)
      .map(isStaged ? unique : usual)
      .flatMap((topic) =>
        range(count).map((partition) => ({
          topic,
          partition,
          offset: 1,
          leaderEpoch: 0,
          metadata: decoded(metadata),
          commitWallMs: undefined,
        })),
      );
    const sender = byMember ? { memberId: `${usual(0)}-${usual(0)}`, generation: 1 } : { memberId: "", generation: -1 };
    const request = { groupId, ...sender, instanceId: null, retentionMs: undefined, partitions };
    core.commit(isStaged ? { ...request, producer: { producerId: 1, producerEpoch: 0 } } : request, 1, now());
  };
}

function join(members: number, requireKnownMemberId = false, text?: typeof usual): GroupStep {
  return (core, groupId) => {
    for (const index of range(members))
      core.join(
        {
          groupId,
          memberId: "",
          instanceId: null,
          clientId: (text ?? usual)(index),
          clientHost: decoded("/10.0.0.1"),
          rebalanceTimeoutMs: 900_000,
          sessionTimeoutMs: 900_000,
          protocolType: "consumer",
          protocols: [{ name: text?.(0) ?? "range", metadata: Buffer.alloc(10) }],
          requireKnownMemberId,
          supportsSkipping: false,
          reason: text?.(index) ?? null,
          memberSuffix: requireKnownMemberId ? unique() : usual(index),
        },
        1,
        now(),
      );
  };
}

const sync: GroupStep = (core, groupId) => {
  const memberId = `${usual(0)}-${usual(0)}`;
  const assignments = [{ memberId, assignment: Buffer.alloc(10) }];
  core.sync(
    { groupId, memberId, instanceId: null, generation: 1, protocolType: null, protocolName: null, assignments },
    1,
    now(),
  );
};

function leave(text: typeof usual): GroupStep {
  return (core, groupId) => {
    const group = core.find(groupId);
    const ids = typeof group === "object" ? [...group.members.keys()] : [];
    core.leave(
      groupId,
      ids.map((memberId) => ({ memberId, instanceId: null, reason: text(0) })),
      now(),
    );
  };
}

/** Members come and go, so that their histories take most of the memory. */
function rebalances(count: number, text: typeof usual, name = usual): State {
  const steps = range(5).flatMap(() => [join(1, false, text), leave(text)]);
  return groups(count, steps, { name, hasHistories: true });
}

function heartbeat(members: number, memberEpoch = 0): GroupStep {
  return (core, groupId) => {
    for (const index of range(members))
      core.consumerHeartbeat(
        {
          groupId,
          memberId: usual(index),
          memberEpoch,
          instanceId: null,
          rackId: null,
          clientId: usual(index),
          clientHost: decoded("/10.0.0.1"),
          rebalanceTimeoutMs: 900_000,
          topicNames: ["events"],
          pattern: null,
          assignor: null,
          owned: [],
          match: undefined,
        },
        1,
        now(),
      );
  };
}

function shareHeartbeat(members: number, topic: string, memberEpoch = 0): GroupStep {
  return (core, groupId) => {
    for (const index of range(members)) {
      const details = {
        memberId: decoded(`${index}`.padEnd(22, "x")),
        rackId: null,
        clientId: usual(index),
        clientHost: decoded("/10.0.0.1"),
      };
      const request = { ...details, groupId, memberEpoch, topicNames: [decoded(topic)] };
      core.shares.heartbeat({ request, ticket: 1, admitsPartitions: () => true }, now());
    }
  };
}

const { host } = new World({ seed: 1, eventsMax: 1, expected: () => false }).addNode("broker");

function refusals(text: typeof usual): State {
  const pool = new StatePool(host);
  const history = new RefusalHistory(host.clock, pool);
  for (const index of range(750))
    history.add({
      principal: text(index),
      clientHost: decoded("/10.0.0.1"),
      clientId: text(index),
      topic: text(index),
      transactionalId: text(index),
      stage: "write",
      code: ErrorCode.INVALID_RECORD,
      detail: text === usual ? chinese(index) : text(index),
    });
  return { core: history, bytes: must(pool.optional[0], "the history's state").bytes() };
}

function shareSessions(count: number, partitions: number): State {
  const sessions = new ShareSessions(count, new StatePool(host).add("share_sessions", { bytes: () => 0 }));
  const watchers = new Set<() => void>();
  const connection = {
    isClosed: false,
    markAsFollower: () => undefined,
    watchClose: (onClose: () => void) => watchers.add(onClose).delete.bind(watchers, onClose),
  };
  for (const index of range(count)) {
    const session = sessions.open({ groupId: usual(0), memberId: usual(index) }, {
      connection,
    } as unknown as RequestContext);
    const topicId = decoded(`${index}`.padEnd(ZERO_UUID.length, "A"));
    if ("add" in session) for (const partition of range(partitions)) session.add({ topicId, partition }, 1);
  }
  return sessions;
}

/** In each window, every other record was released. Nothing is read or saved, but a write is kept. */
function sharePartitions(count: number, records: number): State {
  const settings = { deliveryLimit: 5, lockDurationMs: 1, recordLocksMax: 2000 } as ShareGroupSettings;
  const shares = new SharePartitions({
    letters: {} as LetterWriter,
    host,
    logger: host.log,
    store: {} as ShareStateStore,
    settingsOf: () => settings,
  });
  const watchers = new Set<unknown>();
  const watch = (wake: unknown) => watchers.add(wake).delete.bind(watchers, wake);
  const log = { startOffset: 0, epochs: [{ epoch: 0, startOffset: 0 }] };
  const acknowledgeTypes = range(records).map((offset) =>
    offset % 2 === 0 ? AcknowledgeType.release : AcknowledgeType.accept,
  );
  const writes: object[] = [];
  for (const partition of range(count)) {
    const window = new ShareWindow(
      { startOffset: 0, stateBatches: [], redeliveries: 0, dropped: 0, deadLetters: 0 },
      0,
    );
    window.acquire(
      [{ from: 0, to: records, hasRecords: true }],
      { memberId: "m", recordsMax: 1, finishesBatch: true, sharesResponse: false },
      settings,
      0,
    );
    window.acknowledge("m", [{ firstOffset: 0, lastOffset: records - 1, acknowledgeTypes }], settings, 0);
    writes.push(window.snapshot());
    const share = shares.open({ groupId: "g", topicId: ZERO_UUID, partition }, { watch, log } as unknown as Partition);
    share.saved.window = window;
    share.addSession();
    share.releaseAll("m");
  }
  return { core: [shares, writes], bytes: shares.bytes };
}

function acls(each: number, name = usual): State {
  const index = new AclIndex();
  for (const at of range(COUNT / each)) {
    const principals = range(each).map((user) => name(at * each + user));
    const stored = encodeAcls(
      principals.map((principal) => ({ principal, host: "*", operation: "Read", permission: "Allow" })),
    );
    index.set({ resourceType: "Topic", patternType: "Literal", name: name(at) }, decodeAcls("", stored));
  }
  return index;
}

function znodes(name: typeof usual, suffixes = [""], owner = 0): State {
  const tree = new DataTree({ extendedTypes: false, emulate353Ttl: false }, { watchEvent() {}, quotaExceeded() {} });
  for (const index of range(COUNT))
    for (const suffix of suffixes) {
      const path = decoded(`/${name(index)}${suffix}`);
      tree.create({ path, data: Buffer.alloc(100), acl: null, owner: BigInt(owner), parentCVersion: -1 }, ZXID_ZERO, 0);
    }
  return tree;
}

function watches(watchers: number, name = usual): State {
  const table = new WatchTable();
  for (const watcher of range(watchers)) for (const at of range(COUNT)) table.add(name(at), watcher, WatchMode.once);
  return table;
}

const STATES: Record<string, () => State> = {
  "producers with all their batches": () => producers(6),
  "loaded producers": () => producers(5, true),
  "transactional ids": () => transactions("new"),
  "long transactional ids": () => transactions("new", chinese),
  "transactional ids after a commit": () => transactions("committed"),
  "transactional ids after a commit on many partitions": () => transactions("committed", usual, 24),
  "transactions that have written": () => transactions("written"),
  "transactions that have written to many partitions": () => transactions("written", usual, 24),
  "open transactions": () => transactions("open"),
  "transactions on many partitions": () => transactions("open", usual, 24),
  "groups with one offset": () => groups(COUNT, [commit(1)]),
  "loaded groups with long names": () => groups(COUNT / 2, [commit(1)], { name: chinese, isLoaded: true }),
  offsets: () => groups(200, [commit(48)]),
  "loaded offsets": () => groups(200, [commit(48)], { isLoaded: true }),
  "offsets of many topics": () => groups(100, [commit(1, { topics: 48 })]),
  "offsets with metadata": () => groups(100, [commit(48, { metadata: chinese(0) })]),
  "offsets in transactions": () => groups(100, [commit(48, { isStaged: true })]),
  "groups with one member": () => groups(750, [join(1), sync]),
  "loaded groups with one member": () => groups(750, [join(1), sync], { isLoaded: true }),
  "joining members": () => groups(50, [join(48)]),
  "pending members": () => groups(100, [join(48, true)]),
  "consumer protocol groups with one member": () => groups(100, [heartbeat(1)]),
  "consumer protocol members": () => groups(20, [heartbeat(24)]),
  "empty consumer protocol groups": () => groups(200, [heartbeat(1), heartbeat(1, -1), commit(1)]),
  "share groups with one member": () => groups(400, [shareHeartbeat(1, "jobs")]),
  "share group members": () => groups(50, [shareHeartbeat(48, "jobs")]),
  "empty share groups": () => groups(750, [shareHeartbeat(1, "jobs"), shareHeartbeat(1, "jobs", -1)]),
  "share partitions": () => groups(100, [shareHeartbeat(1, "events")]),
  "loaded share partitions": () => groups(100, [shareHeartbeat(1, "events")], { isLoaded: true }),
  "histories of rebalances": () => rebalances(200, usual),
  "histories with the longest texts": () => rebalances(50, longest),
  "histories of groups with the longest names": () => rebalances(50, usual, longest),
  "habits of committing": () => groups(100, [join(1), sync, commit(48, { byMember: true })], { hasHistories: true }),
  "refused writes": () => refusals(usual),
  "refused writes with the longest texts": () => refusals(longest),
  "refused writes with control characters": () => refusals((index) => decoded(`${index}名`.padEnd(255, "\u0001"))),
  "share sessions": () => shareSessions(COUNT, 1),
  "share sessions with many partitions": () => shareSessions(100, 48),
  "led share partitions": () => sharePartitions(750, 1),
  "led share partitions with scattered records": () => sharePartitions(20, 5000),
  "resources with one ACL": () => acls(1),
  "resources with ten ACLs": () => acls(10),
  "resources with many ACLs": () => acls(100),
  "ACLs with long names": () => acls(2, chinese),
  znodes: () => znodes(usual),
  "znodes with long names": () => znodes(chinese),
  "znodes with one child": () => znodes(usual, ["", "/state"]),
  "ephemeral znodes": () => znodes(usual, [""], 7),
  "paths with one watch": () => watches(1),
  "long paths with two watches": () => watches(2, chinese),
  "paths with many watches": () => watches(12),
};

function liveBytes(): number {
  // A single reading can be too high, the first of a process by over 100 KB.
  const readings = range(3).map(() => {
    must(globalThis.gc, "--expose-gc")();
    return getHeapStatistics().used_heap_size;
  });
  return Math.min(...readings);
}

const held = new Set<State>();

function hold(build: () => State): number {
  const state = build();
  held.add(state);
  return state.bytes;
}

// What is freed with a state does not include the code that was compiled for it.
const ratios = Object.entries(STATES).map(([name, build]) => {
  const estimate = hold(build);
  const before = liveBytes();
  held.clear();
  return { name, ratio: estimate / (before - liveBytes()) };
});
console.log(JSON.stringify(ratios));
