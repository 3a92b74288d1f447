import { assertNever } from "../../../lib/assert.ts";
import { addLongs, type Long } from "../../../lib/bytes/long.ts";
import { errorName, ErrorCode } from "../../protocol/error-codes.ts";
import { commitAppendError } from "./append-errors.ts";
import type { ClassicGroup } from "./classic-group.ts";
import { checkConsumerCommit } from "./consumer/offset-checks.ts";
import { checkMember, type PendingAppend, type GroupContext } from "./context.ts";
import type { Group } from "./group.ts";
import type { OffsetEntry, StagedOffset } from "./group-offsets.ts";
import type { CommitRequest, CommittedOffset, FetchedOffset, Now, OffsetProducer, StoredRecord } from "./types.ts";

/**
 * Handles OffsetCommit once the group is looked up.
 * Source: GroupCoordinator.doCommitOffsets, GroupMetadataManager.storeOffsets and getOffsets at 3.8.0.
 */
export function commitOffsets(
  context: GroupContext,
  group: Group,
  request: CommitRequest,
  ticket: number,
  now: Now,
): void {
  const error = check(context, group, request);
  if (error !== ErrorCode.NONE) {
    rejectCommit(context, request, ticket, error);
    return;
  }
  context.histories.committed(group, request.partitions, now);
  if (request.producer !== undefined) {
    storeInTransaction(context, group, request, request.producer, ticket, now);
    return;
  }
  // Only the classic protocol takes a commit for a heartbeat.
  if (group.kind === "classic") {
    const member = group.members.get(request.memberId);
    if (member !== undefined) context.restartSession(group, member, now);
  }
  store(context, group, request, ticket, now);
}

export function rejectCommit(context: GroupContext, request: CommitRequest, ticket: number, error: ErrorCode): void {
  context.effects.push({ kind: "committed", ticket, errors: request.partitions.map(() => error) });
}

function check(context: GroupContext, group: Group, request: CommitRequest): ErrorCode {
  switch (group.kind) {
    case "classic":
      return checkClassicCommit(context, group, request);
    case "consumer":
      return checkConsumerCommit(group, request);
    case "share":
      return ErrorCode.GROUP_ID_NOT_FOUND;
    default:
      return assertNever(group);
  }
}

/**
 * An empty group accepts any commit with a negative generation, and every group accepts a transactional commit that
 * names no member. Source: GroupCoordinator.validateOffsetCommit.
 */
function checkClassicCommit(context: GroupContext, group: ClassicGroup, request: CommitRequest): ErrorCode {
  const { generation, memberId, instanceId } = request;
  const isTransactional = request.producer !== undefined;
  if (generation < 0 && group.state === "Empty") return ErrorCode.NONE;
  if (generation < 0 && memberId === "" && instanceId === null)
    return isTransactional ? ErrorCode.NONE : ErrorCode.UNKNOWN_MEMBER_ID;
  const error = checkMember(context, group, memberId, instanceId, isTransactional ? "TxnOffsetCommit" : "OffsetCommit");
  if (error !== ErrorCode.NONE) return error;
  if (generation !== group.generation) return ErrorCode.ILLEGAL_GENERATION;
  // In PreparingRebalance members still commit for the old generation; in CompletingRebalance they have no assignment
  // to commit for.
  return group.state === "CompletingRebalance" && !isTransactional ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE;
}

function store(context: GroupContext, group: Group, request: CommitRequest, ticket: number, now: Now): void {
  const { partitions, retentionMs } = request;
  const expireWallMs = retentionMs === undefined ? undefined : expiryTime(now, retentionMs);
  const token = context.newToken();
  const errors: ErrorCode[] = Array.from(partitions, () => ErrorCode.NONE);
  const values = new Map<OffsetEntry, CommittedOffset>();
  for (const [at, { topic, partition, offset, leaderEpoch, metadata, commitWallMs }] of partitions.entries()) {
    if (metadata.length > context.rules.offsetMetadataCharsMax) {
      errors[at] = ErrorCode.OFFSET_METADATA_TOO_LARGE;
      continue;
    }
    const value = { offset, leaderEpoch, metadata, commitWallMs: commitWallMs ?? now.wallMs, expireWallMs };
    const entry = group.offsets.entry(topic, partition);
    // A partition listed twice in the request gets one record, with the last value.
    if (!values.has(entry)) entry.pendingCommits++;
    values.set(entry, value);
  }
  if (values.size === 0) {
    context.effects.push({ kind: "committed", ticket, errors });
    return;
  }
  const records = Array.from(values, ([{ topic, partition }, value]): StoredRecord => ({
    kind: "offset",
    groupId: group.id,
    topic,
    partition,
    value,
  }));
  context.append(group.home.partition, records, token, { kind: "commit", group, ticket, values, errors });
}

/** The offsets are staged once the driver has appended them, and take effect with the transaction's commit marker. */
function storeInTransaction(
  context: GroupContext,
  group: Group,
  request: CommitRequest,
  producer: OffsetProducer,
  ticket: number,
  now: Now,
): void {
  const offsets: StagedOffset[] = [];
  const errors = request.partitions.map(({ topic, partition, offset, leaderEpoch, metadata }): ErrorCode => {
    if (metadata.length > context.rules.offsetMetadataCharsMax) return ErrorCode.OFFSET_METADATA_TOO_LARGE;
    const committed = { offset, leaderEpoch, metadata, commitWallMs: now.wallMs, expireWallMs: undefined };
    offsets.push({ topic, partition, committed });
    return ErrorCode.NONE;
  });
  if (offsets.length === 0) {
    context.effects.push({ kind: "committed", ticket, errors });
    return;
  }
  const records = offsets.map(({ topic, partition, committed }): StoredRecord => ({
    kind: "offset",
    groupId: group.id,
    topic,
    partition,
    value: committed,
  }));
  const { producerId } = producer;
  const purpose = { kind: "transactional commit", group, ticket, producerId, offsets, errors } as const;
  context.append(group.home.partition, records, context.newToken(), purpose, producer);
}

/** Stops at Long.MAX_VALUE. Kafka's sum wraps around, so the longest retention times expire at once there. */
function expiryTime({ wallMs }: Now, retentionMs: Long): Long {
  const sum = addLongs(wallMs, retentionMs);
  return retentionMs > 0 && sum < wallMs ? 2n ** 63n - 1n : sum;
}

export function onCommitStored(
  context: GroupContext,
  commit: Extract<PendingAppend, { kind: "commit" | "transactional commit" }>,
  error: ErrorCode,
  baseOffset: number,
): void {
  const { group, ticket, errors } = commit;
  const failed = error !== ErrorCode.NONE;
  if (commit.kind === "commit")
    for (const [entry, value] of commit.values) group.offsets.settle(entry, value, failed ? undefined : baseOffset);
  if (failed) {
    const clientError = commitAppendError(error);
    context.log("info", "Failed to commit offsets", {
      group: group.id,
      partition: group.home.partition,
      error: errorName(error),
      answer: errorName(clientError),
    });
    for (const [at, before] of errors.entries()) if (before === ErrorCode.NONE) errors[at] = clientError;
  }
  context.effects.push({ kind: "committed", ticket, errors });
}

/** Returns all committed offsets if `wanted` is null. State and generation are not checked: offsets outlive members. */
export function fetchOffsets(
  group: Group | undefined,
  wanted: readonly { readonly topic: string; readonly partitions: readonly number[] }[] | null,
  requireStable: boolean,
): FetchedOffset[] {
  const fetched: FetchedOffset[] = [];
  if (wanted !== null) {
    for (const { topic, partitions } of wanted)
      for (const partition of partitions) fetched.push(fetchOffset(group, topic, partition, requireStable));
  } else if (group !== undefined) {
    for (const entry of group.offsets.entries())
      if (entry.committed !== undefined) fetched.push(fetchOffset(group, entry.topic, entry.partition, requireStable));
  }
  return fetched;
}

function fetchOffset(
  group: Group | undefined,
  topic: string,
  partition: number,
  requireStable: boolean,
): FetchedOffset {
  if (requireStable && group?.offsets.isUnstable(topic, partition) === true)
    return { topic, partition, offset: -1, leaderEpoch: -1, metadata: "", error: ErrorCode.UNSTABLE_OFFSET_COMMIT };
  const committed = group?.offsets.find(topic, partition)?.committed;
  return {
    topic,
    partition,
    offset: committed?.offset ?? -1,
    leaderEpoch: committed?.leaderEpoch ?? -1,
    metadata: committed?.metadata ?? "",
    error: ErrorCode.NONE,
  };
}
