import { array, bytes, int32, int64, int8, list, message, string, struct, uuid } from "../../../../codec/notation.ts";
import { decode, encode } from "../../record-codec.ts";
import { idOf, nameOf, topicKey } from "./assignment.ts";
import type { MemberRecord, StoredConsumerGroup, StoredPartitions } from "./types.ts";

/**
 * What consumer groups add to the records of `__consumer_offsets`. Kafka 2.7.1 stops loading at a key or value version
 * that it does not know, but ignores bytes after the last field. So each of these is a suffix of a classic group's key
 * or value. Later fields must be tagged, so that this release can still read them.
 */
const VERSION = 0;
const versions = { versions: "0", flexible: "0+" };

const groupSuffix = message("ConsumerGroupSuffix", versions, {
  incarnation: int64("0+"),
  assignmentEpoch: int32("0+"),
});

const KINDS = ["subscription", "assignment"] as const;
const keySuffix = message("MemberKeySuffix", versions, { kind: int8("0+"), memberId: string("0+") });

const subscriptionSuffix = message("SubscriptionSuffix", versions, {
  incarnation: int64("0+"),
  instanceId: string("0+", { nullable: "0+" }),
  rackId: string("0+", { nullable: "0+" }),
  clientId: string("0+"),
  clientHost: string("0+"),
  rebalanceTimeoutMs: int32("0+"),
  assignor: string("0+", { nullable: "0+" }),
  topicNames: list("0+", string),
  pattern: string("0+"),
  classic: struct(
    "0+",
    "ClassicDetails",
    {
      sessionTimeoutMs: int32("0+"),
      protocols: array("0+", "Protocol", { name: string("0+"), metadata: bytes("0+") }),
    },
    { nullable: "0+" },
  ),
});

const heldPartitions = array("0+", "HeldPartitions", {
  topicId: uuid("0+"),
  topicName: string("0+"),
  epoch: int32("0+"),
  partitions: list("0+", int32),
});

const assignmentSuffix = message("AssignmentSuffix", versions, {
  incarnation: int64("0+"),
  epoch: int32("0+"),
  previousEpoch: int32("0+"),
  assigned: heldPartitions,
  revoking: heldPartitions,
});

export function encodeGroupSuffix(group: StoredConsumerGroup): Buffer {
  return encode(groupSuffix, group, VERSION);
}

/** Undefined for a classic group. */
export function decodeGroupSuffix(suffix: Buffer): StoredConsumerGroup | undefined {
  const decoded = suffix.length === 0 ? undefined : decode(groupSuffix, suffix);
  return typeof decoded === "object" ? decoded.fields : undefined;
}

export function encodeMemberSuffixes(record: MemberRecord): { readonly key: Buffer; readonly value: Buffer | null } {
  const key = encode(keySuffix, { kind: KINDS.indexOf(record.kind), memberId: record.memberId }, VERSION);
  if (record.value === null) return { key, value: null };
  if (record.kind === "subscription") return { key, value: encode(subscriptionSuffix, record.value, VERSION) };
  const named = ({ topic, epoch, partitions }: StoredPartitions) => ({
    topicId: idOf(topic),
    topicName: nameOf(topic),
    epoch,
    partitions,
  });
  const { assigned, revoking } = record.value;
  const fields = { ...record.value, assigned: assigned.map(named), revoking: revoking.map(named) };
  return { key, value: encode(assignmentSuffix, fields, VERSION) };
}

/** The strings of the record that a client chooses. */
export function memberStrings(record: MemberRecord): (string | null)[] {
  if (record.kind === "assignment" || record.value === null) return [record.memberId];
  const { instanceId, rackId, clientId, pattern, topicNames, classic } = record.value;
  const protocols = classic?.protocols.map(({ name }) => name) ?? [];
  return [record.memberId, instanceId, rackId, clientId, pattern].concat(topicNames, protocols);
}

/** Returns a description of the problem if the bytes cannot be decoded. */
export function decodeMemberSuffixes(groupId: string, key: Buffer, value: Buffer | null): MemberRecord | string {
  const decodedKey = decode(keySuffix, key);
  if (typeof decodedKey === "string") return decodedKey;
  const { memberId } = decodedKey.fields;
  const kind = KINDS[decodedKey.fields.kind];
  if (kind === undefined) return `of unknown kind ${decodedKey.fields.kind}`;
  if (value === null) return { kind, groupId, memberId, value };
  if (kind === "subscription") {
    // The protocols' metadata are views of what is decoded.
    const decoded = decode(subscriptionSuffix, Buffer.from(value));
    if (typeof decoded === "string") return decoded;
    return decoded.fields.classic?.protocols.length === 0
      ? "corrupt"
      : { kind, groupId, memberId, value: decoded.fields };
  }
  const decoded = decode(assignmentSuffix, value);
  if (typeof decoded === "string") return decoded;
  const { assigned, revoking } = decoded.fields;
  const keyed = ({ topicId, topicName, epoch, partitions }: (typeof assigned)[number]): StoredPartitions => ({
    topic: topicKey(topicId, topicName),
    epoch,
    partitions,
  });
  const fields = { ...decoded.fields, assigned: assigned.map(keyed), revoking: revoking.map(keyed) };
  return { kind, groupId, memberId, value: fields };
}
