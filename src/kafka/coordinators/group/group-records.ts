import { array, bytes, int32, long, message, string, timestamp } from "../../../codec/notation.ts";
import { decode, encode, fits, type EncodedRecord } from "../record-codec.ts";
import {
  decodeGroupSuffix,
  decodeMemberSuffixes,
  encodeGroupSuffix,
  encodeMemberSuffixes,
  memberStrings,
} from "./consumer/records.ts";
import { decodeMembersSuffix, decodeStateSuffix, encodeMembersSuffix, encodeStateSuffix } from "./share/records.ts";
import type { CommittedOffset, StoredGroup, StoredRecord } from "./types.ts";

/**
 * The record formats of `__consumer_offsets`. Key and value each start with an int16 version, followed by that
 * version's fields. The key's version also identifies the record type. We write what Apache Kafka 2.7.1 writes at its
 * newest inter.broker.protocol.version, because that release cannot read anything newer.
 * Source: GroupMetadataManager.scala at 2.7.1, OffsetCommitValue.json and GroupMetadataValue.json at 3.8.0.
 */
const offsetKey = message(
  "OffsetCommitKey",
  { versions: "0-1", flexible: "none" },
  {
    group: string("0+"),
    topic: string("0+"),
    partition: int32("0+"),
  },
);

const groupKey = message(
  "GroupMetadataKey",
  { versions: "2", flexible: "none" },
  {
    group: string("2+"),
  },
);

const offsetValue = message(
  "OffsetCommitValue",
  { versions: "0-3", flexible: "none" },
  {
    offset: long("0+"),
    leaderEpoch: int32("3+", { default: -1 }),
    metadata: string("0+"),
    commitTimestamp: long("0+"),
    expireTimestamp: long("1", { default: -1 }),
  },
);

const groupValue = message(
  "GroupMetadataValue",
  { versions: "0-3", flexible: "none" },
  {
    protocolType: string("0+"),
    generation: int32("0+"),
    protocol: string("0+", { nullable: "0+" }),
    leader: string("0+", { nullable: "0+" }),
    currentStateTimestamp: timestamp("2+", { default: -1 }),
    members: array("0+", "MemberMetadata", {
      memberId: string("0+"),
      groupInstanceId: string("3+", { nullable: "3+", default: null }),
      clientId: string("0+"),
      clientHost: string("0+"),
      rebalanceTimeout: int32("1+", { default: -1 }),
      sessionTimeout: int32("0+"),
      subscription: bytes("0+"),
      assignment: bytes("0+"),
    }),
  },
);

const OFFSET_KEY_VERSION = 1;
const GROUP_KEY_VERSION = 2;
const GROUP_VALUE_VERSION = 3;
/** Version 1 has an expiry timestamp; version 3 has the leader epoch instead. */
const OFFSET_VALUE_VERSION = { expiring: 1, plain: 3 } as const;
/** Marks a missing timestamp. */
const NO_TIME = -1;
/**
 * How a member record looks to a coordinator without the consumer protocol, if compaction leaves it as the group's last
 * record. It treats such a group like one without a record, so no offset expires early.
 */
const NO_GROUP: StoredGroup = {
  protocolType: "",
  generation: 0,
  protocolName: null,
  leaderId: null,
  stateWallMs: undefined,
  members: [],
};

/** Returns undefined if a string exceeds the format's limit of 32767 UTF-8 bytes, which newer requests allow. */
export function encodeRecord(record: StoredRecord): EncodedRecord | undefined {
  if (!stringsOf(record).every(fits)) return undefined;
  if (record.kind === "offset") {
    const { groupId, topic, partition, value } = record;
    return {
      key: encode(offsetKey, { group: groupId, topic, partition }, OFFSET_KEY_VERSION),
      value: value === null ? null : encodeOffset(value),
    };
  }
  const key = encode(groupKey, { group: record.groupId }, GROUP_KEY_VERSION);
  if (record.kind !== "group") {
    const suffixes = encodeMemberSuffixes(record);
    return {
      key: Buffer.concat([key, suffixes.key]),
      value: suffixes.value && Buffer.concat([encodeGroup(NO_GROUP), suffixes.value]),
    };
  }
  if (record.value === null) return { key, value: null };
  const { consumer, shareMembers } = record.value;
  const value = encodeGroup(record.value);
  if (shareMembers !== undefined) return { key, value: Buffer.concat([value, encodeMembersSuffix(shareMembers)]) };
  return { key, value: consumer === undefined ? value : Buffer.concat([value, encodeGroupSuffix(consumer)]) };
}

function encodeOffset({ offset, leaderEpoch, metadata, commitWallMs, expireWallMs, share }: CommittedOffset): Buffer {
  const version = expireWallMs === undefined ? OFFSET_VALUE_VERSION.plain : OFFSET_VALUE_VERSION.expiring;
  const value = encode(
    offsetValue,
    { offset, leaderEpoch, metadata, commitTimestamp: commitWallMs, expireTimestamp: expireWallMs ?? NO_TIME },
    version,
  );
  return share === undefined ? value : Buffer.concat([value, encodeStateSuffix(share)]);
}

function encodeGroup(group: StoredGroup): Buffer {
  const members = group.members.map((member) => ({
    memberId: member.memberId,
    groupInstanceId: member.instanceId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    rebalanceTimeout: member.rebalanceTimeoutMs,
    sessionTimeout: member.sessionTimeoutMs,
    subscription: member.subscription,
    assignment: member.assignment,
  }));
  const { protocolType, generation, protocolName, leaderId, stateWallMs } = group;
  return encode(
    groupValue,
    {
      protocolType,
      generation,
      protocol: protocolName,
      leader: leaderId,
      currentStateTimestamp: stateWallMs ?? NO_TIME,
      members,
    },
    GROUP_VALUE_VERSION,
  );
}

function stringsOf(record: StoredRecord): (string | null)[] {
  if (record.kind === "offset") return [record.groupId, record.topic, record.value?.metadata ?? null];
  if (record.kind !== "group") return [record.groupId, ...memberStrings(record)];
  const { groupId, value } = record;
  if (value === null) return [groupId];
  return [
    groupId,
    value.protocolType,
    value.protocolName,
    value.leaderId,
    ...value.members.flatMap(({ memberId, instanceId, clientId, clientHost }) => [
      memberId,
      instanceId,
      clientId,
      clientHost,
    ]),
  ];
}

/** Returns `unknown` for an unsupported version or corrupt data. The result shares no memory with the input. */
export function decodeRecord(
  key: Buffer,
  value: Buffer | null,
): StoredRecord | { readonly kind: "unknown"; readonly reason: string } {
  const version = key.length < 2 ? undefined : key.readInt16BE(0);
  if (version === undefined) return unknown("key has no version");
  if (version === GROUP_KEY_VERSION) return decodeGroup(key, value);
  if (version !== 0 && version !== OFFSET_KEY_VERSION) return unknown(`unknown key version ${version}`);
  return decodeOffset(key, value);
}

function decodeOffset(key: Buffer, value: Buffer | null): ReturnType<typeof decodeRecord> {
  const decodedKey = decode(offsetKey, key);
  if (typeof decodedKey === "string") return unknown(`offset key is ${decodedKey}`);
  const { group: groupId, topic, partition } = decodedKey.fields;
  if (value === null) return { kind: "offset", groupId, topic, partition, value: null };
  const decoded = decode(offsetValue, value);
  if (typeof decoded === "string")
    return unknown(`offset value of group ${groupId} for ${topic}-${partition} is ${decoded}`);
  const { offset, leaderEpoch, metadata, commitTimestamp, expireTimestamp } = decoded.fields;
  const committed = {
    offset,
    leaderEpoch,
    metadata,
    commitWallMs: commitTimestamp,
    expireWallMs: expireTimestamp === NO_TIME ? undefined : expireTimestamp,
  };
  const share = decodeStateSuffix(decoded.rest);
  return {
    kind: "offset",
    groupId,
    topic,
    partition,
    value: share === undefined ? committed : { ...committed, share },
  };
}

function decodeGroup(key: Buffer, value: Buffer | null): ReturnType<typeof decodeRecord> {
  const decodedKey = decode(groupKey, key);
  if (typeof decodedKey === "string") return unknown(`group key is ${decodedKey}`);
  const { group: groupId } = decodedKey.fields;
  const decoded = value && decode(groupValue, value);
  if (typeof decoded === "string") return unknown(`metadata value of group ${groupId} is ${decoded}`);
  if (decodedKey.rest.length > 0) {
    const record = decodeMemberSuffixes(groupId, decodedKey.rest, decoded?.rest ?? null);
    return typeof record === "string" ? unknown(`member record of group ${groupId} is ${record}`) : record;
  }
  if (decoded === null) return { kind: "group", groupId, value: null };
  const consumer = decodeGroupSuffix(decoded.rest);
  const shareMembers = decodeMembersSuffix(decoded.rest);
  const { protocolType, generation, protocol: protocolName, leader: leaderId, currentStateTimestamp } = decoded.fields;
  const members = decoded.fields.members.map((member) => ({
    memberId: member.memberId,
    instanceId: member.groupInstanceId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    // Version 0 has no rebalance timeout and uses the session timeout for both.
    rebalanceTimeoutMs: decoded.version === 0 ? member.sessionTimeout : member.rebalanceTimeout,
    sessionTimeoutMs: member.sessionTimeout,
    subscription: Buffer.from(member.subscription),
    assignment: Buffer.from(member.assignment),
  }));
  const stateWallMs = currentStateTimestamp === NO_TIME ? undefined : currentStateTimestamp;
  return {
    kind: "group",
    groupId,
    value: {
      protocolType,
      generation,
      protocolName,
      leaderId,
      stateWallMs,
      members,
      ...(consumer && { consumer }),
      ...(shareMembers && { shareMembers }),
    },
  };
}

function unknown(reason: string): { readonly kind: "unknown"; readonly reason: string } {
  return { kind: "unknown", reason };
}
