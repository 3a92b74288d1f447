import { array, bytes, int32, int64, list, message, string, struct } from "../../../../codec/notation.ts";
import type { TopicIdentity } from "../../../log/files/topic-identity.ts";
import {
  countFinished,
  packBatches,
  packEpochs,
  packLetters,
  unpackBatches,
  unpackEpochs,
} from "../../../protocol/packed-share-state.ts";
import { NO_TOTALS, UNRESOLVED_START_OFFSET, type ShareState } from "../../../protocol/share-state.ts";
import { decode, encode } from "../../record-codec.ts";
import type { CommittedOffset, StoredGroup, StoredRecord } from "../types.ts";
import {
  SHARE_PROTOCOL_TYPE,
  STATE_EPOCHS,
  type StartOffset,
  type StoredCohort,
  type StoredShareState,
} from "./types.ts";

/**
 * What share groups add to the values of `__consumer_offsets`. Other coordinators ignore these suffixes, and see an empty
 * group whose offsets never expire. Later fields must be tagged, so that this release can still read them.
 */

/** Version 0 marks the suffix of a consumer group. */
const VERSION = 1;
const versions = { versions: "1", flexible: "1+" };

/** The start of the year 9999. */
const NEVER_WALL_MS = 253_370_764_800_000;
const NO_LEADER_EPOCH = -1;
/** Kafka 2.7.1 and 3.9 write no tombstone for a group of generation 0. */
export const FIRST_GROUP_EPOCH = 1;
const START_OFFSET_MAX = Number.MAX_SAFE_INTEGER;

const stateSuffix = message("ShareStateSuffix", versions, {
  identity: struct("1+", "TopicIdentity", { cluster: string("1+"), topic: string("1+") }, { nullable: "1+" }),
  stateEpoch: int32("1+"),
  leaderEpoch: int32("1+"),
  redeliveries: int64("1+"),
  finishedRecords: int64("1+"),
  batches: bytes("1+"),
  epochs: bytes("1+"),
  dropped: int64("1+", { tag: 0, default: 0 }),
  deadLetters: int64("1+", { tag: 1, default: 0 }),
  letters: string("1+", { tag: 2, default: "" }),
});

const membersSuffix = message("ShareMembersSuffix", versions, {
  cohorts: array("1+", "Cohort", {
    topicNames: list("1+", string, { nullable: "1+" }),
    members: array("1+", "Member", {
      memberId: string("1+"),
      rackId: string("1+", { nullable: "1+" }),
      clientId: string("1+"),
      clientHost: string("1+"),
    }),
  }),
});

export function encodeStateSuffix(state: StoredShareState): Buffer {
  const { identity = null, stateEpoch, leaderEpoch, redeliveries, dropped, deadLetters, finishedRecords } = state;
  const batches = Buffer.from(state.packedBatches, "latin1");
  const epochs = Buffer.from(state.packedEpochs, "latin1");
  const fields = {
    identity,
    stateEpoch,
    leaderEpoch,
    redeliveries,
    dropped,
    deadLetters,
    finishedRecords,
    batches,
    epochs,
    letters: state.packedLetters,
  };
  return encode(stateSuffix, fields, VERSION);
}

/** Undefined if there is no readable suffix. */
export function decodeStateSuffix(suffix: Buffer): StoredShareState | undefined {
  const decoded = suffix.length === 0 ? undefined : decode(stateSuffix, suffix);
  if (typeof decoded !== "object") return undefined;
  const { identity, stateEpoch, leaderEpoch, redeliveries, dropped, deadLetters, finishedRecords, batches, epochs } =
    decoded.fields;
  return {
    identity: identity ?? undefined,
    stateEpoch,
    leaderEpoch,
    redeliveries,
    dropped,
    deadLetters,
    finishedRecords,
    packedBatches: batches.toString("latin1"),
    packedEpochs: epochs.toString("latin1"),
    packedLetters: decoded.fields.letters,
  };
}

export function encodeMembersSuffix(cohorts: readonly StoredCohort[]): Buffer {
  return encode(membersSuffix, { cohorts }, VERSION);
}

/** Undefined if there is no readable suffix. */
export function decodeMembersSuffix(suffix: Buffer): readonly StoredCohort[] | undefined {
  const decoded = suffix.length === 0 ? undefined : decode(membersSuffix, suffix);
  return typeof decoded === "object" ? decoded.fields.cohorts : undefined;
}

/** It does not depend on the suffix, which another coordinator drops if it rewrites the record. */
export function isShareGroup(stored: StoredGroup | undefined): boolean {
  return stored?.protocolType === SHARE_PROTOCOL_TYPE && stored.members.length === 0;
}

export function shareGroupValue(epoch: number, shareMembers: readonly StoredCohort[], wallMs: number): StoredGroup {
  return {
    protocolType: SHARE_PROTOCOL_TYPE,
    generation: epoch,
    protocolName: null,
    leaderId: null,
    stateWallMs: wallMs,
    members: [],
    shareMembers,
  };
}

/** The records of a group that has only start offsets. They apply to whichever topics have these names. */
export function shareGroupRecords(groupId: string, offsets: readonly StartOffset[], wallMs: number): StoredRecord[] {
  const offsetRecords = offsets.map(({ topic, partition, startOffset }): StoredRecord => {
    return { kind: "offset", groupId, topic, partition, value: offsetValue(startOffset, undefined, wallMs) };
  });
  return [{ kind: "group", groupId, value: shareGroupValue(FIRST_GROUP_EPOCH, [], wallMs) }, ...offsetRecords];
}

export function stateValue(state: ShareState, identity: TopicIdentity | undefined, wallMs: number): CommittedOffset {
  const { stateEpoch, leaderEpoch, redeliveries, dropped, deadLetters } = state;
  const finishedRecords = countFinished(state.stateBatches);
  const share = {
    identity,
    stateEpoch,
    leaderEpoch,
    redeliveries,
    dropped,
    deadLetters,
    finishedRecords,
    packedBatches: packBatches(state),
    packedEpochs: packEpochs(state),
    packedLetters: packLetters(state),
  };
  return offsetValue(Math.min(state.startOffset, START_OFFSET_MAX), share, wallMs);
}

function offsetValue(offset: number, share: StoredShareState | undefined, commitWallMs: number): CommittedOffset {
  return { offset, leaderEpoch: NO_LEADER_EPOCH, metadata: "", commitWallMs, expireWallMs: NEVER_WALL_MS, share };
}

/** Under another coordinator, a client may have committed any number. */
export function startOffsetOf({ offset }: CommittedOffset): number {
  return Math.max(UNRESOLVED_START_OFFSET, Math.min(Number(offset), START_OFFSET_MAX));
}

/** The suffix of a partition in which nothing has been delivered. */
export const BARE_SUFFIX: StoredShareState = {
  identity: undefined,
  stateEpoch: 0,
  leaderEpoch: NO_LEADER_EPOCH,
  ...NO_TOTALS,
  finishedRecords: 0,
  packedBatches: "",
  packedEpochs: "",
  packedLetters: "",
};

/** A value without a suffix is a bare start offset. Every coordinator derives the same state epoch for it. */
export function suffixOf(value: CommittedOffset): StoredShareState {
  if (value.share !== undefined) return value.share;
  return { ...BARE_SUFFIX, stateEpoch: Math.abs(Number(value.commitWallMs) + Number(value.offset)) % STATE_EPOCHS };
}

export function shareStateOf(value: CommittedOffset): ShareState {
  const { stateEpoch, leaderEpoch, redeliveries, dropped, deadLetters, packedBatches, packedEpochs, packedLetters } =
    suffixOf(value);
  const startOffset = startOffsetOf(value);
  return {
    startOffset,
    stateBatches: unpackBatches(startOffset, packedBatches, packedLetters),
    redeliveries,
    dropped,
    deadLetters,
    stateEpoch,
    leaderEpoch,
    epochStarts: unpackEpochs(packedEpochs),
  };
}
