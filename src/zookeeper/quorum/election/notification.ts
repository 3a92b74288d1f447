import { formatAddress, type Address } from "../../../lib/network/address.ts";
import { must } from "../../../lib/assert.ts";
import { readInt64, writeInt64 } from "../../../lib/bytes/int64.ts";

/**
 * The election port's wire format: the dialer's initial message, then notifications in both directions, each with an
 * int32 length prefix. All numbers are big-endian. Sources: server/quorum/{QuorumCnxManager,FastLeaderElection}.java.
 */

/** In the order of their numbers on the wire. */
const STATES = ["looking", "following", "leading", "observing"] as const;
export type PeerState = (typeof STATES)[number];

/** A proposed leader with its last logged zxid and currentEpoch, and the election round. */
export interface Vote {
  readonly leader: number;
  readonly zxid: number;
  /** ZooKeeper's electionEpoch, or logical clock; -1 if no round has been held. */
  readonly round: number;
  /** The leader's currentEpoch at the time of the vote; after syncing, the leader's new epoch. */
  readonly peerEpoch: number;
}

export interface Notification {
  readonly state: PeerState;
  readonly vote: Vote;
  /** 0 before 3.4.6, 1 before 3.5, 2 since. */
  readonly version: number;
  /** The sender's committed configuration, as `formatEnsemble` writes it; undefined below version 2. */
  readonly config: string | undefined;
}

/** An observer's proposed leader, zxid and epoch: Long.MIN_VALUE (exact as a double), which loses to any vote. */
export const NO_VOTE = -(2 ** 63);

const VERSION = 2;
const HEAD_BYTES = 44;
/** The maximum size of a length-prefixed message. */
export const FRAME_BYTES_MAX = 512 * 1024;

/** A frame: int32 length, then the notification. */
export function encodeNotification(state: PeerState, vote: Vote, config: Buffer): Buffer {
  const frame = Buffer.allocUnsafe(4 + HEAD_BYTES + config.length);
  frame.writeInt32BE(HEAD_BYTES + config.length, 0);
  frame.writeInt32BE(STATES.indexOf(state), 4);
  writeInt64(frame, vote.leader, 8);
  writeInt64(frame, vote.zxid, 16);
  writeInt64(frame, vote.round, 24);
  writeInt64(frame, vote.peerEpoch, 32);
  frame.writeInt32BE(VERSION, 40);
  frame.writeInt32BE(config.length, 44);
  config.copy(frame, 4 + HEAD_BYTES);
  return frame;
}

/**
 * Accepts every format that 3.5.9 does. 28 bytes: no peer epoch, so it is taken from the zxid. 40 bytes: version 0,
 * whatever the last four bytes hold. Longer: a version and, from version 2, a config. Returns undefined if malformed.
 */
export function decodeNotification(message: Buffer): Notification | undefined {
  const { length } = message;
  if (length !== 28 && length < 40) return undefined;
  const state = STATES[message.readInt32BE(0)];
  const zxid = readInt64(message, 12);
  const peerEpoch = length === 28 ? Math.floor(zxid / 0x1_0000_0000) : readInt64(message, 28);
  const vote: Vote = { leader: readInt64(message, 4), zxid, round: readInt64(message, 20), peerEpoch };
  if (
    state === undefined ||
    !Number.isSafeInteger(vote.round) ||
    !isSafe(vote.leader) ||
    !isSafe(zxid) ||
    !isSafe(length === 28 ? 0 : peerEpoch)
  )
    return undefined;
  const version = length > 40 ? message.readInt32BE(36) : 0;
  if (version < 2) return { state, vote, version, config: undefined };
  const configBytes = length >= HEAD_BYTES ? message.readInt32BE(40) : -1;
  if (configBytes < 0 || configBytes > length - HEAD_BYTES) return undefined;
  return { state, vote, version, config: message.toString("utf8", HEAD_BYTES, HEAD_BYTES + configBytes) };
}

function isSafe(value: number): boolean {
  return Number.isSafeInteger(value) || value === NO_VOTE;
}

/** Whether a vote wins against another: by peer epoch, then zxid, then id. */
export function beats(vote: Vote, other: Vote): boolean {
  if (vote.peerEpoch !== other.peerEpoch) return vote.peerEpoch > other.peerEpoch;
  if (vote.zxid !== other.zxid) return vote.zxid > other.zxid;
  return vote.leader > other.leader;
}

const INITIAL_VERSION = -65536;
const INITIAL_HEAD_BYTES = 20;
const ADDRESS_BYTES_MAX = 2048;

/** Layout: int64 -65536, int64 server id, int32 length, then the sender's election address as `host:port`. */
export function encodeInitialMessage(id: number, address: Address): Buffer {
  const text = Buffer.from(formatAddress(address));
  const message = Buffer.allocUnsafe(INITIAL_HEAD_BYTES + text.length);
  writeInt64(message, INITIAL_VERSION, 0);
  writeInt64(message, id, 8);
  message.writeInt32BE(text.length, 16);
  text.copy(message, INITIAL_HEAD_BYTES);
  return message;
}

export type InitialMessage =
  | { readonly kind: "incomplete" }
  | { readonly kind: "malformed"; readonly why: string }
  /** `id` is undefined for an observer without an id. If `address` is undefined, the configured address applies. */
  | {
      readonly kind: "complete";
      readonly id: number | undefined;
      readonly address: Address | undefined;
      readonly bytes: number;
    };

/** Decodes the start of a stream. Before 3.5, the dialer sent only its id. */
export function decodeInitialMessage(stream: Buffer): InitialMessage {
  if (stream.length < 8) return { kind: "incomplete" };
  const version = readInt64(stream, 0);
  if (version >= 0) return identified(stream, 0, { address: undefined, bytes: 8 });
  if (version !== INITIAL_VERSION) return { kind: "malformed", why: `unknown protocol version ${version}` };
  if (stream.length < INITIAL_HEAD_BYTES) return { kind: "incomplete" };
  const length = stream.readInt32BE(16);
  if (length <= 0 || length > ADDRESS_BYTES_MAX) return { kind: "malformed", why: `invalid address length ${length}` };
  const bytes = INITIAL_HEAD_BYTES + length;
  if (stream.length < bytes) return { kind: "incomplete" };
  const text = stream.toString("utf8", INITIAL_HEAD_BYTES, bytes);
  const match = /^(?:\[([^\]]+)\]|([^:]+)):([0-9]{1,5})$/.exec(text);
  const port = Number(match?.[3]);
  if (match === null || port > 65_535) return { kind: "malformed", why: `${JSON.stringify(text)} is not host:port` };
  const host = must(match[1] ?? match[2], "host");
  return identified(stream, 8, { address: isWildcard(host) ? undefined : { host, port }, bytes });
}

function identified(stream: Buffer, at: number, rest: { address: Address | undefined; bytes: number }): InitialMessage {
  if (stream.readUInt32BE(at) === 0x7fff_ffff && stream.readUInt32BE(at + 4) === 0xffff_ffff)
    return { kind: "complete", id: undefined, ...rest };
  const id = readInt64(stream, at);
  return Number.isSafeInteger(id)
    ? { kind: "complete", id, ...rest }
    : { kind: "malformed", why: `invalid server id ${id}` };
}

function isWildcard(host: string): boolean {
  return host === "0.0.0.0" || /^0*:[0:]*$/.test(host);
}
