import type { Clock } from "../../../host/clock.ts";
import { javaHash } from "../../../lib/java/java-hash.ts";
import type { Group } from "./group.ts";

/** An idle KafkaJS consumer, and one of the consumer protocol, sends a heartbeat every 5 s. */
export const NOTICE_MS_MAX = 6000;
/** A member that has just been told asks for metadata next, possibly from this broker. */
const LOOKUP_MS = 500;
/** A group's id is hashed for each of its members. */
const HASHED_CHARS_MAX = 100;

interface MemberName {
  readonly groupId: string;
  readonly memberId: string;
}

interface Move {
  readonly atMs: number;
  readonly unaware: Set<number>;
  /** Those that have been told only by the response to a commit. */
  readonly refused: Set<number>;
  toldAtMs: number;
}

/**
 * The members whose coordinator has just moved away from this broker, until they have had NOT_COORDINATOR. Some clients
 * look for a new coordinator only after that error.
 */
export class MovedMembers {
  readonly #clock: Clock;
  /** By the partition of the offsets topic. */
  readonly #moves = new Map<number, Move>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call before the groups are unloaded. */
  moved(partition: number, groups: Iterable<Group>): void {
    const unaware = new Set<number>();
    for (const group of groups) for (const memberId of idsToTell(group)) unaware.add(keyOf(group.id, memberId));
    if (unaware.size > 0)
      this.#moves.set(partition, { atMs: this.#clock.monotonicMs(), unaware, refused: new Set(), toldAtMs: -Infinity });
  }

  returned(partition: number): void {
    this.#moves.delete(partition);
  }

  /** For any request of a member but a commit. */
  noteRequest(member: MemberName): void {
    this.#update(member, ({ unaware, refused }, key) => {
      refused.delete(key);
      return unaware.delete(key);
    });
  }

  /** A member that commits here again has not understood. KafkaJS does so if the application commits by itself. */
  noteCommit(member: MemberName): void {
    this.#update(member, ({ unaware, refused }, key) => {
      if (refused.has(key)) unaware.add(key);
      else if (unaware.delete(key)) refused.add(key);
      return refused.has(key);
    });
  }

  /** The partitions whose members may still need this broker. */
  awaitedPartitions(): number[] {
    const nowMs = this.#clock.monotonicMs();
    this.#expire(nowMs);
    return [...this.#moves]
      .filter(([, { unaware, toldAtMs }]) => unaware.size > 0 || nowMs - toldAtMs < LOOKUP_MS)
      .map(([partition]) => partition);
  }

  /** `tell` returns whether the move concerns the member. */
  #update({ groupId, memberId }: MemberName, tell: (move: Move, key: number) => boolean): void {
    if (this.#moves.size === 0) return;
    const nowMs = this.#clock.monotonicMs();
    this.#expire(nowMs);
    const key = keyOf(groupId, memberId);
    for (const move of this.#moves.values()) if (tell(move, key)) move.toldAtMs = nowMs;
  }

  #expire(nowMs: number): void {
    for (const [partition, { atMs }] of this.#moves) if (nowMs - atMs >= NOTICE_MS_MAX) this.#moves.delete(partition);
  }
}

/** A member that waits for a response is told when its group is unloaded. */
function* idsToTell(group: Group): Iterable<string> {
  if (group.kind !== "classic") return yield* group.members.keys();
  for (const { id, joinTicket, syncTicket } of group.members.values())
    if (joinTicket === undefined && syncTicket === undefined) yield id;
}

/** A hash, so that the names are freed with their groups. A collision only shortens a wait. */
function keyOf(groupId: string, memberId: string): number {
  return javaHash(`${groupId.slice(-HASHED_CHARS_MAX)} ${memberId}`);
}
