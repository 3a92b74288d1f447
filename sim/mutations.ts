import { BACKUP_MUTATIONS } from "./backup-mutations.ts";
import { LATE_REQUEST_MUTATIONS } from "./late-request-mutations.ts";
import { CONSUMER_GROUP_MUTATIONS } from "./consumer-group-mutations.ts";
import { SHARE_GROUP_MUTATIONS } from "./share-group-mutations.ts";
import { ZOOKEEPER_OUTAGE_MUTATIONS } from "./zookeeper-outage-mutations.ts";
import { OUTAGE_MUTATIONS } from "./outage-mutations.ts";
import { FULL_DISK_MUTATIONS } from "./full-disk-mutations.ts";
import { STANDBY_MUTATIONS } from "./standby-mutations.ts";
import { WHOLE_CUT_MUTATIONS } from "./whole-cut-mutations.ts";

/** A deliberate fault: a piece of the source, and what replaces it. */
export interface Mutation {
  readonly name: string;
  /** Relative to src. */
  readonly file: string;
  /** Must occur exactly once. Whitespace is ignored. */
  readonly find: string;
  readonly replace: string;
  /** A change in another file, for a fault that two defenses would each stop. */
  readonly also?: Edit;
  /** What must catch it: one of a world's first seeds, or a scenario if it needs a history that seeds rarely have. */
  readonly by:
    | "nodes"
    | "cluster"
    | "groups"
    | "queues"
    | "backups"
    | "backup-year"
    | "ensemble"
    | "operators"
    | "outages"
    | "standby"
    | "twins"
    | Scenario;
  /** Where the search starts, to save time: a seed that has caught it. Default: 1. */
  readonly firstSeed?: number;
}

type Edit = Pick<Mutation, "file" | "find" | "replace">;

/** The mutation as changes of one file each. */
export function editsOf(mutation: Mutation): Mutation[] {
  return mutation.also === undefined ? [mutation] : [mutation, { ...mutation, ...mutation.also }];
}

/** A test that must fail. */
export interface Scenario {
  /** In sim, without `.test.ts`. */
  readonly file:
    | "admin-scenarios"
    | "cluster-scenarios"
    | "consumer-group-scenarios"
    | "damage-scenarios"
    | "losses"
    | "ensemble-scenarios"
    | "failover-scenarios"
    | "full-disk-scenarios"
    | "hand-over-scenarios"
    | "standby-mirror-scenarios"
    | "standby"
    | "standby-scenarios"
    | "scrubber-scenarios"
    | "pause-scenarios"
    | "planned-move-scenarios"
    | "recover"
    | "recover-gaps"
    | "recover-scenarios"
    | "replaced-broker-scenarios"
    | "stale-replica-scenarios"
    | "kafka-incidents"
    | "late-request-scenarios"
    | "outage-scenarios"
    | "reassignment-scenarios"
    | "reconfig-scenarios"
    | "share-group-scenarios"
    | "transaction-scenarios"
    | "whole-cut-scenarios"
    | "zookeeper-resignation"
    | "zookeeper-incidents";
  /** The start of its title, unique in the file. */
  readonly title: string;
}

/** The file's source with the fault in it. Throws if the pattern does not occur exactly once. */
export function applyMutation(source: string, { name, file, find, replace }: Mutation): string {
  const characters = Array.from(find.replace(/\s+/g, ""), (char) => RegExp.escape(char));
  const pattern = new RegExp(characters.join("\\s*"), "g");
  const count = source.match(pattern)?.length ?? 0;
  if (count !== 1) throw new Error(`"${name}": src/${file} has ${count} matches of ${find}`);
  return source.replace(pattern, () => replace);
}

/** How many seeds may be tried for a mutation. */
export const SEEDS_MAX = 100;

const PARTITION = "kafka/replication/partition.ts";
const LEADER_STATE = "kafka/replication/leader-state.ts";
const FETCHER = "kafka/replication/fetcher-core.ts";
const REASSIGNMENT = "kafka/controller/reassignment.ts";
const TRANSITIONS = "kafka/coordinators/transaction/transitions.ts";
const TRANSACTION_CORE = "kafka/coordinators/transaction/transaction-core.ts";
const CLEANER_PASS = "kafka/log/cleaner/cleaner-pass.ts";
const PROBES = "kafka/znodes/probes.ts";
const LEADER = "zookeeper/quorum/zab/leader-core.ts";
const LEARNER = "zookeeper/quorum/zab/learner-core.ts";

export const MUTATIONS: readonly Mutation[] = [
  ...ZOOKEEPER_OUTAGE_MUTATIONS,
  ...CONSUMER_GROUP_MUTATIONS,
  ...SHARE_GROUP_MUTATIONS,
  ...FULL_DISK_MUTATIONS,
  ...BACKUP_MUTATIONS,
  ...STANDBY_MUTATIONS,
  ...LATE_REQUEST_MUTATIONS,
  // Reconfiguration
  {
    name: "a reconfig commits without a quorum of the new config",
    file: LEADER,
    find: "return electorate.isQuorum(this.#counted);",
    replace: "return electorate.isCurrentQuorum(this.#counted);",
    by: "ensemble",
    firstSeed: 24,
  },
  {
    name: "a reconfig commits without a quorum of the old config",
    file: "zookeeper/quorum/election/electorate.ts",
    find: "isQuorum(current, ids) && (newer === undefined || isQuorum(newer, ids))",
    replace: "isQuorum(newer ?? current, ids)",
    by: { file: "reconfig-scenarios", title: "a pending reconfig commits only with a quorum of the old config" },
  },
  {
    name: "a reconfig is not written to the config files",
    file: "zookeeper/server/membership.ts",
    find: "await files.writeCommitted(ensemble, self);",
    replace: "",
    by: { file: "reconfig-scenarios", title: "a reconfig replaces every member" },
  },
  {
    name: "a pending reconfig is forgotten at a restart",
    file: "zookeeper/server/membership.ts",
    find: "this.#next = config.nextEnsemble;",
    replace: "",
    also: {
      file: "zookeeper/server/quorum-member.ts",
      find: "await this.#membership.recoverFrom(this.#history.database.tree); this.#writeConfig();",
      replace: "this.#writeConfig();",
    },
    by: { file: "reconfig-scenarios", title: "after a power failure, a pending reconfig" },
  },
  // Fast failover
  {
    name: "fast failover ignores the reply to a probe",
    file: PROBES,
    find: "remove(probePath(broker), probeVersion)",
    replace: "remove(probePath(broker))",
    by: { file: "failover-scenarios", title: "a live broker behind a rejecting firewall" },
  },
  {
    name: "fast failover leaves /controller to the dead broker",
    file: PROBES,
    find: "controller?.ephemeralOwner === registration.ephemeralOwner",
    replace: "false",
    by: { file: "failover-scenarios", title: "a dead controller is replaced" },
  },
  {
    name: "fast failover removes the next controller",
    file: PROBES,
    find: "version: controllerEpoch.version",
    replace: "version: -1",
    by: { file: "failover-scenarios", title: "a late removal spares the next controller" },
  },
  {
    name: "fast failover removes a restarted broker",
    file: "kafka/broker/lifecycle/session-file.ts",
    find: "epoch: stat.czxid",
    replace: "epoch: -1",
    by: { file: "failover-scenarios", title: "a late removal spares the registration" },
  },
  {
    name: "fast failover treats a timeout as a refused connection",
    file: "kafka/broker/health/peers/crash-detector.ts",
    find: 'errorCode(error) === "ECONNREFUSED"',
    replace: "true",
    by: { file: "failover-scenarios", title: "a broker whose connections time out" },
  },
  {
    name: "a broker that fast failover removed stays unregistered",
    file: "kafka/broker/lifecycle/registration-watch.ts",
    find: "this.#options.registerAgain(watched.sessionId);",
    replace: "",
    by: { file: "failover-scenarios", title: "a live broker that is declared dead" },
  },
  // Replication
  {
    name: "acks=all is acknowledged before the ISR has the batch",
    file: PARTITION,
    find: "if (this.isLeader && this.log.highWatermark < requiredOffset)",
    replace: "if (false)",
    by: "nodes",
    firstSeed: 3,
  },
  {
    name: "consumers are served beyond the high watermark",
    file: PARTITION,
    find: "return offsetOfBound(this.log, bound);",
    replace: 'return offsetOfBound(this.log, bound && "end");',
    by: "nodes",
  },
  {
    name: "the high watermark does not wait for followers",
    file: LEADER_STATE,
    find: "if (follower.logEndOffset >= lowest)",
    replace: "if (true)",
    by: "nodes",
  },
  {
    name: "the high watermark uses the committed ISR instead of the maximal ISR",
    file: LEADER_STATE,
    find: "this.#maximalIsr.has(id) || nowMs - caughtUpOf(follower) <= lagMsMax",
    replace: "this.#isr.includes(id)",
    by: "nodes",
  },
  {
    name: "a follower joins the ISR below the high watermark",
    file: LEADER_STATE,
    find: "&& follower.logEndOffset >= highWatermark && follower.logEndOffset >= this.epochStartOffset",
    replace: "",
    by: "nodes",
    firstSeed: 3,
  },
  {
    name: "a follower joins the ISR without what an earlier leader committed",
    file: LEADER_STATE,
    find: "&& follower.logEndOffset >= this.epochStartOffset",
    replace: "",
    by: {
      file: "kafka-incidents",
      title: "a follower joins the ISR only with all",
    },
  },
  {
    name: "an acknowledged write is counted before it is written",
    file: PARTITION,
    find: "this.#leaderState()?.highWatermark(log.countedOffset,",
    replace: "this.#leaderState()?.highWatermark(log.endOffset,",
    by: { file: "kafka-incidents", title: "a record is not committed while its write" },
  },
  {
    name: "a follower does not truncate on a new epoch",
    file: FETCHER,
    find: "this.#truncations.push({ followed, offset, complete, endOffset });",
    replace: "this.#truncations.push({ followed, offset: endOffset, complete: true, endOffset });",
    by: { file: "kafka-incidents", title: "a follower that fetches in a stale epoch" },
  },
  {
    name: "a follower truncates by its high watermark, not by epochs",
    file: FETCHER,
    find: "if (followed.replica.log.latestEpoch === undefined)",
    replace: "if (true)",
    by: { file: "kafka-incidents", title: "a follower keeps committed records above" },
  },
  {
    name: "a leader does not fence other epochs",
    file: PARTITION,
    find: "if (currentLeaderEpoch !== -1 && currentLeaderEpoch < this.#leaderEpoch)",
    replace: "if (false)",
    by: { file: "kafka-incidents", title: "a follower that fetches in a stale" },
  },
  {
    name: "a follower ignores the leader's high watermark",
    file: PARTITION,
    find: "log.setHighWatermark(Math.min(highWatermark, log.endOffset));",
    replace: "",
    by: "nodes",
  },
  {
    name: "a leader serves a corrupt batch",
    file: "kafka/log/recovery/read-check.ts",
    find: "!isBatchChecksumValid(bytes, at, size) ||",
    replace: "",
    by: { file: "cluster-scenarios", title: "a flipped bit in the leader's" },
  },
  {
    name: "a truncation leaves the checkpoints above the log's end",
    file: "kafka/log/truncation.ts",
    find: "await log.lowerCheckpoints(offset);",
    replace: "",
    by: { file: "damage-scenarios", title: "a follower that is killed just after" },
  },
  {
    name: "the scrubber takes the index entry of a roll for damage",
    file: "kafka/log/indexes/entry-cursor.ts",
    find: "this.#slot === this.#count",
    replace: "this.#slot === this.#table.count",
    by: { file: "scrubber-scenarios", title: "a segment that is rolled during" },
  },
  {
    name: "a damaged replica serves without a repair",
    file: "kafka/replication/repair/repairs.ts",
    find: "else this.#repairOf(log, -1, earlierIsr);",
    replace: "",
    by: "nodes",
    firstSeed: 15,
  },
  {
    name: "a replica that has missed a marker is not copied again",
    file: "kafka/replication/repair/staleness.ts",
    find: "if (skipsOffsets(batch, next)) return true;",
    replace: "",
    by: { file: "stale-replica-scenarios", title: "an aborted record stays hidden" },
  },
  {
    name: "acks=1 is acknowledged for a dropped batch",
    file: "kafka/replication/produce.ts",
    find: "const minimum = ",
    replace:
      "if (options.acks === 1 && partition.isLeader && records.length % 16 === 0) return { " +
      "...failedProduce(ErrorCode.NONE), baseOffset: partition.log.endOffset }; const minimum = ",
    by: "nodes",
  },
  {
    name: "an emptied last in-sync replica leads, and the others truncate to match it",
    file: "kafka/replication/repair/plan.ts",
    find: "const isInSync = isr.includes(self.broker);",
    replace:
      "const isInSync = isr.includes(self.broker); if (isInSync && self.offset === 0 && " +
      'damage.isSalvaged) return { kind: "fill", peers: [], silent: [], mayLose, leads: true };',
    by: "nodes",
  },
  {
    name: "a transaction stays open in a partition that has lost its end",
    file: "kafka/replication/after-loss.ts",
    find: "if (doubtedEnd === undefined) return;",
    replace: "return;",
    by: { file: "recover", title: "after elections in a running cluster" },
  },
  {
    name: "the clean-up of moved replicas deletes a partition's only copy",
    file: "kafka/replication/replica-manager.ts",
    find: 'await logs.assignments.setAside(name, "reason" in verdict ? verdict.reason : "unassigned");',
    replace: "await logs.delete(topic, partition);",
    by: "nodes",
    firstSeed: 18,
  },
  {
    name: "an empty broker leads a partition whose only replica it has lost",
    file: "kafka/replication/repair/plan.ts",
    find: 'if (hasLostLastLog && !hasConsent && !acceptsBlank) return { kind: "wait", for: "consent" };',
    replace: "",
    by: { file: "losses", title: "seed 4:" },
  },
  {
    name: "a replaced broker takes its id back while its successor restarts",
    file: "kafka/broker/lifecycle/tenure.ts",
    find: "return this.#refusalByService();",
    replace: "return undefined;",
    by: { file: "replaced-broker-scenarios", title: "stays out while that one is down" },
  },
  // Logs and producers
  {
    name: "a kill at a roll leaves a gap, and recovery takes it for compaction",
    file: "kafka/log/append/log-appender.ts",
    find: 'old.stage === "live" && old.writtenBytes === old.sizeBytes; if (isWritten) old.trim();',
    replace: "true; this.queue.afterWritten(old, (error) => error ?? old.trim());",
    also: {
      file: "kafka/log/recovery/open-log.ts",
      find: "clean ? NO_GAPS : findUnflushedGaps(log, files)",
      replace: "NO_GAPS",
    },
    by: { file: "damage-scenarios", title: "a kill while a roll waits" },
  },
  {
    name: "a repair cuts out a marker, and lets the next one decide its transaction",
    file: "kafka/log/recovery/survey.ts",
    find: 'mayBeMarker ? "anything" : "records"',
    replace: 'mayBeMarker ? "records" : "records"',
    by: { file: "transaction-scenarios", title: "a lost marker stops" },
  },
  {
    name: "sequence numbers are lost after a restart",
    file: "kafka/log/recovery/recover-log.ts",
    find: "const state = await replayProducersTo(log, endOffset, startOffset);",
    replace: "const state = log.context.producers.newState(snapshots); state.endOffset = endOffset;",
    by: "nodes",
  },
  {
    name: "a retried batch is appended twice",
    file: "kafka/log/producers/producer-state.ts",
    find: 'if (origin === "client") { const duplicate = findDuplicate(entry, batch, at);',
    replace: 'if (origin === "client") { return undefined; const duplicate = findDuplicate(entry, batch, at);',
    by: "nodes",
  },
  {
    name: "a broker forgets to sync",
    file: "kafka/log/segments/segment.ts",
    find: "await this.#log?.dataSync();",
    replace: "",
    by: "nodes",
  },
  {
    name: "a broker trusts its logs after a crash",
    file: "kafka/log/recovery/open-log.ts",
    find: "await recoverLog(log, plan, work);",
    replace: "",
    by: "nodes",
  },
  {
    name: "a time index is not truncated with its log",
    file: "kafka/log/segments/segment.ts",
    find: "this.timeIndex.truncateTo(times);",
    replace: "",
    by: "nodes",
    firstSeed: 3,
  },
  {
    name: "a time index is not closed with the greatest timestamp",
    file: "kafka/log/segments/segment.ts",
    find: "this.timeIndex.append(this.maxTimestamp, this.#offsetOfMaxTimestamp, true);",
    replace: "",
    by: "nodes",
  },
  {
    name: "an offset index names a batch by its first offset",
    file: "kafka/log/segments/segment.ts",
    find: "this.offsetIndex.append(lastOffset, position, batchBase);",
    replace: "this.offsetIndex.append(batchBaseOffset(buffer, at), position, batchBase);",
    by: "nodes",
  },
  {
    name: "leader epochs are not truncated with their log",
    file: "kafka/log/files/leader-epochs.ts",
    find: "this.#dropFromEnd((entry) => entry.startOffset >= endOffset);",
    replace: "",
    by: { file: "cluster-scenarios", title: "after an unclean election back to the longer log" },
  },
  {
    name: "the tail cache hides the remainder of a truncated entry",
    file: "kafka/log/read/tail-cache.ts",
    find: "cut ||= batchLastOffset(newest.bytes, 0) < offset;",
    replace: "",
    by: { file: "cluster-scenarios", title: "a follower that truncates part of one" },
  },
  {
    name: "a new controller does not detect restarted brokers",
    file: "kafka/controller/failover.ts",
    find: "yield* recognizeRestarts(state, restarted);",
    replace: "",
    by: { file: "cluster-scenarios", title: "a controller that restarts undetected does" },
  },
  // Controller
  {
    name: "the controller elects a live replica outside the ISR",
    file: "kafka/controller/leader-election.ts",
    find: "const inSync = online.find((replica) => current.isr.includes(replica));",
    replace: "const inSync = online[0];",
    by: "nodes",
  },
  {
    name: "a controlled shutdown moves leadership outside the ISR",
    file: "kafka/controller/leader-election.ts",
    find: "const leader = online.find((replica) => current.isr.includes(replica) && !context.shuttingDown.has(replica));",
    replace: "const leader = online.find((replica) => !context.shuttingDown.has(replica));",
    by: "nodes",
    firstSeed: 6,
  },
  {
    name: "brokers accept requests from a stale controller",
    file: "kafka/replication/replica-manager.ts",
    find: "if (epoch < this.#controllerEpoch)",
    replace: "if (false)",
    by: { file: "kafka-incidents", title: "a deposed controller's delayed requests are" },
  },
  {
    name: "brokers accept StopReplica from a stale controller",
    file: "kafka/replication/replica-manager.ts",
    find: "Promise<StopError[] | ErrorCode> {",
    replace: "Promise<StopError[] | ErrorCode> { request = { ...request, controllerEpoch: this.#controllerEpoch };",
    by: { file: "kafka-incidents", title: "a deposed controller's delayed requests are" },
  },
  {
    name: "a broker does not look for deletions that it missed",
    file: "kafka/broker/lifecycle/missed-deletions.ts",
    find: "if (known.length > 0)",
    replace: "if (false)",
    by: { file: "admin-scenarios", title: "a broker that missed deletions before" },
  },
  {
    name: "deleted topics stay in the metadata",
    file: "kafka/broker/metadata/metadata-cache.ts",
    find: "if (partitions?.size === 0)",
    replace: "if (false)",
    by: "nodes",
  },
  {
    name: "the controller overlooks partitions that were added",
    file: "kafka/controller/topics.ts",
    find: "if (added.length === 0 ||",
    replace: "if (true ||",
    by: "nodes",
  },
  // Groups
  {
    name: "a commit is acknowledged although its append failed",
    file: "kafka/coordinators/group/offset-commits.ts",
    find: "const failed = error !== ErrorCode.NONE;",
    replace: "const failed = false;",
    by: "nodes",
    firstSeed: 3,
  },
  {
    name: "a commit of an earlier generation is accepted",
    file: "kafka/coordinators/group/offset-commits.ts",
    find: "if (generation !== group.generation)",
    replace: "if (false)",
    by: "groups",
  },
  {
    name: "some appended commits never reach the coordinator's memory",
    file: "kafka/coordinators/group/group-offsets.ts",
    find: "if (appendedOffset !== undefined && appendedOffset > entry.appendedOffset)",
    replace: "if (appendedOffset !== undefined && committed.offset % 7 !== 0)",
    by: "nodes",
  },
  {
    name: "the cleaner keeps one record of each batch",
    file: "kafka/log/cleaner/retain.ts",
    find: "if (!retention.keep(reader))",
    replace: "if (!retention.keep(reader) || kept.length > 0)",
    by: "nodes",
  },
  {
    name: "a replaced static member is not fenced",
    file: "kafka/coordinators/group/context.ts",
    find: "return ErrorCode.FENCED_INSTANCE_ID;",
    replace: "return ErrorCode.NONE;",
    by: "nodes",
  },
  // Transactions
  {
    name: "read_committed reads open transactions",
    file: "kafka/log/log-state.ts",
    find: "Math.min(this.#firstUnstableOffset, this.highWatermark)",
    replace: "this.highWatermark",
    by: { file: "transaction-scenarios", title: "read_committed skips" },
  },
  {
    name: "consumers are told the end of a gap that no record follows",
    file: "kafka/replication/read-bound.ts",
    find: "hidesGaps(bound) ? log.beforeGap(offset) : offset",
    replace: "offset",
    by: { file: "recover-gaps", title: "consumers see a gap only" },
  },
  {
    name: "a fetch lists no aborted transactions",
    file: "kafka/replication/fetch.ts",
    find: "log.abortedTransactions(from, read.nextOffset)",
    replace: "log.abortedTransactions(from, read.nextOffset)?.slice(0, 0)",
    by: "nodes",
  },
  {
    name: "a fenced producer may end its successor's transaction",
    file: TRANSITIONS,
    find: "stored.producerEpoch === claimed.producerEpoch && claimed",
    replace: "claimed",
    by: { file: "transaction-scenarios", title: "a successor aborts" },
  },
  {
    name: "a transaction forgets its earlier partitions",
    file: TRANSITIONS,
    find: "if (isOngoing) for (const",
    replace: "if (false) for (const",
    by: { file: "transaction-scenarios", title: "a new coordinator finishes" },
  },
  {
    name: "a new coordinator does not finish transactions",
    file: TRANSACTION_CORE,
    find: "if (isOpen(value)) this.#write(",
    replace: "if (false) this.#write(",
    by: { file: "transaction-scenarios", title: "a new coordinator finishes" },
  },
  {
    name: "transactions never time out",
    file: TRANSACTION_CORE,
    find: "value.startWallMs + value.timeoutMs >= wallMs",
    replace: "true",
    by: { file: "transaction-scenarios", title: "a transaction that times out" },
  },
  {
    name: "a leader does not verify a transaction's first batch",
    file: "kafka/broker/producers/partition-verifier.ts",
    find: "known.epoch === producerEpoch && known.currentTxnFirstOffset < 0",
    replace: "false",
    by: { file: "transaction-scenarios", title: "a batch that arrives after" },
  },
  {
    name: "an aborted transaction commits its offsets",
    file: "kafka/coordinators/group/group-offsets.ts",
    find: "isCommitted ? this.transactional.get(producerId) : undefined",
    replace: "this.transactional.get(producerId)",
    by: { file: "transaction-scenarios", title: "offsets are unstable" },
  },
  {
    name: "OffsetFetch ignores open transactions",
    file: "kafka/coordinators/group/offset-commits.ts",
    find: "if (requireStable &&",
    replace: "if (false &&",
    by: { file: "transaction-scenarios", title: "offsets are unstable" },
  },
  // Compaction
  {
    name: "compaction lets an aborted record supersede a committed one",
    file: CLEANER_PASS,
    find: 'transactions.onBatch(buffer, at) === "discard" || batchLastOffset',
    replace: "batchLastOffset",
    by: "nodes",
  },
  {
    name: "a recovered member votes with the epoch that the recovery made up",
    file: "zookeeper/quorum/zab/history.ts",
    find: "if (recoveredFrom === undefined) return",
    replace: "return",
    by: { file: "recover", title: "a node that was only cut off" },
  },
  {
    name: "a recovered partition uses the offsets of its lost records again",
    file: "kafka/replication/after-loss.ts",
    find: "if (from >= gapEnd || !takesGap(log)) return;",
    replace: "return;",
    by: { file: "recover-scenarios", title: "offline partitions go on" },
  },
  {
    name: "a recovery of a stopped cluster records no loss",
    file: "disaster-recovery/recover/tree/write.ts",
    find: "if (election.loss === undefined) continue;",
    replace: "continue;",
    by: { file: "recover-scenarios", title: "a survivor that was out of sync leads" },
  },
  {
    name: "a broker that a recovery gave up joins with its data",
    file: "kafka/znodes/recovery.ts",
    find: "generation > 0 && generation < replacementStartsAt",
    replace: "false",
    by: { file: "recover-scenarios", title: "a broker that was taken for lost keeps" },
  },
  {
    name: "a recovery leaves the survivor's retention in effect",
    file: "kafka/marks/suspended-retention.ts",
    find: 'canDelete ? encodeMark({ kind: "suspended", former: value }) : text',
    replace: "text",
    by: { file: "recover-scenarios", title: "an outdated retention" },
  },
  {
    name: "compaction goes past the last stable offset",
    file: "kafka/log/log.ts",
    find: "Math.min(this.recoveryPoint, this.lastStableOffset,",
    replace: "Math.min(this.recoveryPoint, this.highWatermark,",
    by: { file: "transaction-scenarios", title: "neither an open" },
  },
  {
    name: "compaction keeps aborted records",
    file: "kafka/log/cleaner/transactions.ts",
    find: 'return "discard";',
    replace: 'return "keep";',
    by: { file: "transaction-scenarios", title: "neither an open" },
  },
  {
    name: "compaction removes the marker of a live record",
    file: CLEANER_PASS,
    find: 'marker.kind === "removable" && this',
    replace: "this",
    by: { file: "transaction-scenarios", title: "compaction removes tombstones" },
  },
  // Zab
  {
    name: "a transaction is committed before a quorum has it",
    file: LEADER,
    find: "if (!this.#quorumHas(zxid, electorate))",
    replace: "if (this.#durable < zxid)",
    by: "ensemble",
  },
  {
    name: "the leader counts its own acknowledgement before its fsync",
    file: LEADER,
    find: "if (this.#durable < zxid)",
    replace: "if (false)",
    by: { file: "zookeeper-incidents", title: "a leader does not count its own" },
  },
  {
    name: "a follower acknowledges a proposal before its fsync",
    file: LEARNER,
    find: 'this.#effects.push({ kind: "append", transaction });',
    replace:
      'this.#effects.push({ kind: "append", transaction }); ' +
      'if (this.serving) { this.#unacknowledged = []; this.#send({ kind: "ack", zxid }); }',
    by: "ensemble",
  },
  {
    name: "a member forgets to sync its log",
    file: "zookeeper/store/transaction-log.ts",
    find: "await log.file.dataSync();",
    replace: "",
    by: "ensemble",
  },
  {
    name: "a new log file's name is not synced",
    file: "zookeeper/store/transaction-log.ts",
    find: "if (log.fresh)",
    replace: "if (false)",
    by: "ensemble",
  },
  {
    name: "a member trusts its page cache after a failed sync",
    file: "zookeeper/store/maintenance.ts",
    find: "await replaceFile(disk, directory, tailFile, [logHeader(), entries]);",
    replace: "return await file.sync();",
    by: "ensemble",
    firstSeed: 10,
  },
  {
    name: "a client gets the response to a request that it sent to another member",
    file: "zookeeper/server/pipeline.ts",
    find: "&& header.zxid > head.connection.attachedAtZxid",
    replace: "",
    by: { file: "ensemble-scenarios", title: "a client that reuses an xid" },
  },
  {
    name: "a follower accepts the epoch of a leader that was replaced",
    file: LEARNER,
    find: "if (epoch < this.#accepted)",
    replace: "if (false)",
    by: {
      file: "zookeeper-incidents",
      title: "a member refuses a leader whose epoch",
    },
  },
  {
    name: "a leader ignores a follower whose history is ahead of its own",
    file: LEADER,
    find: "if (currentEpoch > own.currentEpoch || (currentEpoch === own.currentEpoch && lastZxid > own.lastZxid))",
    replace: "if (false)",
    by: { file: "zookeeper-incidents", title: "a leader does not truncate a follower" },
  },
  {
    name: "a learner ignores TRUNC",
    file: LEARNER,
    find: 'this.#effects.push({ kind: "truncate", zxid });',
    replace: "this.#busy = false;",
    by: "ensemble",
    firstSeed: 3,
  },
  {
    name: "a leader sends nothing while it reads its log for a learner",
    file: "zookeeper/quorum/zab/synchronizer.ts",
    find: "(gatheredBytes > 0 && clock.monotonicMs() - flushedMs >= FLUSH_MS)",
    replace: "false",
    by: {
      file: "ensemble-scenarios",
      title: "a member that was down for a long time catches up",
    },
  },
  {
    name: "a follower answers a sync by itself",
    file: "zookeeper/server/learner-term.ts",
    find: "sync(request: WriteRequest): void { this.#learner.request(request);",
    replace: "sync(request: WriteRequest): void { this.#commits?.synced();",
    by: "ensemble",
  },
  {
    name: "a leader without a quorum does not step down",
    file: LEADER,
    find: "if (!this.#isQuorum(this.#present()))",
    replace: "if (false)",
    by: "ensemble",
    firstSeed: 3,
  },
  {
    name: "a member forgets its current epoch",
    file: "zookeeper/store/epochs.ts",
    find: "await replaceTextFile(this.#disk, this.#directory, CURRENT, String(epoch)); this.#current",
    replace: "this.#current",
    by: "ensemble",
  },
  // Sessions, watches, trees
  {
    name: "ephemerals outlive their session",
    file: "zookeeper/tree/tree.ts",
    find: "for (const node of owned)",
    replace: "for (const node of [])",
    by: "ensemble",
  },
  {
    name: "a failed multi applies the operations before the error",
    file: "zookeeper/tree/apply.ts",
    find: "if (failed < 0)",
    replace: "if (failed < 0 || at < failed)",
    by: "ensemble",
  },
  {
    name: "a deletion triggers no data watches",
    file: "zookeeper/tree/watches.ts",
    find: "const notified = this.data.fire(path);",
    replace: "const notified = undefined;",
    by: "ensemble",
  },
  {
    name: "setWatches does not deliver missed data changes",
    file: "zookeeper/tree/read.ts",
    find: "else if (tree.stats.mzxid(node.row) > relativeZxid)",
    replace: "else if (false)",
    by: "ensemble",
  },
  {
    name: "a reassignment ends before all new replicas are in sync",
    file: REASSIGNMENT,
    find: "if (ready.size === 0) return;",
    replace:
      "for (const each of context.reassigning) ready.set(each, assign(each.leadership?.isr ?? [])); if (ready.size === 0) return;",
    by: { file: "reassignment-scenarios", title: "a partition moves only when" },
  },
  {
    name: "a reassignment leaves the old replicas on disk",
    file: REASSIGNMENT,
    find: "batch.addStopReplica(broker, partition, true);",
    replace: "batch.addStopReplica(broker, partition, false);",
    by: { file: "reassignment-scenarios", title: "a partition moves only when" },
  },
  {
    name: "a cancelled reassignment drops the last in-sync replica",
    file: REASSIGNMENT,
    find: ".filter(([partition]) => !refused.has(partition))",
    replace: "",
    by: { file: "reassignment-scenarios", title: "a cancellation never" },
  },
  {
    name: "a new controller resumes a reassignment in the old leader epoch",
    file: REASSIGNMENT,
    find: "yield* announce(state, unfinished);",
    replace: "",
    by: { file: "reassignment-scenarios", title: "the next controller finishes" },
  },
  {
    name: "a broker keeps a replica that a reassignment removed while it was down",
    file: "kafka/broker/lifecycle/stray-replicas.ts",
    find: "await replicas.removeStrays(judged.filter(({ log }) => !this.#isAssigned(log)));",
    replace: ";",
    by: { file: "reassignment-scenarios", title: "a replica that is removed while" },
  },
  {
    name: "a one-time watch fires repeatedly",
    file: "zookeeper/tree/watches.ts",
    find: "if ((modes & WatchMode.once) !== 0)",
    replace: "if (false)",
    by: "ensemble",
  },
  {
    name: "an expiring session's requests are accepted",
    file: "zookeeper/server/session-tracker.ts",
    find: "if (session === undefined || session.closing) return ErrorCode.sessionExpired;",
    replace: "if (session === undefined) return ErrorCode.sessionExpired;",
    by: { file: "zookeeper-incidents", title: "a request is rejected if it" },
  },
  {
    name: "a session that moved may be used by both members",
    file: "zookeeper/server/session-tracker.ts",
    find: "return session.owner === owner ? ErrorCode.ok : ErrorCode.sessionMoved;",
    replace: "return ErrorCode.ok;",
    by: { file: "zookeeper-incidents", title: "a delayed request is not applied" },
  },
  {
    name: "sessions expire early",
    file: "zookeeper/server/expiry-queue.ts",
    find: "(now + timeoutMs)",
    replace: "(now + timeoutMs / 4)",
    by: "ensemble",
  },
  {
    name: "a read overtakes the writes of its session",
    file: "zookeeper/server/pipeline.ts",
    find: "if (request.ready && queue === undefined)",
    replace: "if (request.ready)",
    by: "ensemble",
  },
  {
    name: "a restored log directory is trusted",
    file: "kafka/broker/lifecycle/generations.ts",
    find: "to < stored",
    replace: "false",
    by: "operators",
  },
  {
    name: "leader epochs are reused after ZooKeeper is restored",
    file: "kafka/broker/lifecycle/generations.ts",
    find: "raiseLeaderEpochs(logs, LEADER_EPOCH_MARGIN)",
    replace: "raiseLeaderEpochs([], LEADER_EPOCH_MARGIN)",
    by: "operators",
  },
  ...OUTAGE_MUTATIONS,
  ...WHOLE_CUT_MUTATIONS,
];
