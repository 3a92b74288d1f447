import type { SimNode } from "../../src/host/sim/node.ts";
import { counterOf, epochOf, toHex, ZXID_ZERO, type Zxid } from "../../src/zookeeper/protocol/ids.ts";
import type { QuorumMember, MemberStatus } from "../../src/zookeeper/server/quorum-member.ts";
import { Violation } from "./violation.ts";

/** What is remembered of a member across its lives. */
interface Past {
  readonly name: string;
  readonly disk: number;
  life: number;
  member: QuorumMember;
  last: MemberStatus | undefined;
  /** The last transaction that it has served clients with. */
  served: Zxid;
}

/** What must hold across the members of an ensemble, checked after every event. */
export class MemberInvariants {
  readonly #quorum: number;
  readonly #pasts = new Map<SimNode, Past>();
  /** By epoch. */
  readonly #leaders = new Map<number, string>();
  /** By epoch and voter: the last transaction of that epoch that has reached its disk. */
  readonly #durable = new Map<number, Map<string, Zxid>>();

  /** `voters`: the fewest that the ensemble ever has. */
  constructor(voters: number) {
    this.#quorum = Math.floor(voters / 2) + 1;
  }

  /** Forgets what is known by epoch. What is known of one member goes with its disk. */
  forget(): void {
    this.#leaders.clear();
    this.#durable.clear();
  }

  /** The member of the node's present life. */
  watch(node: SimNode, member: QuorumMember, isVoter = true): void {
    const known = this.#pasts.get(node);
    if (known?.disk === node.disks) {
      known.life = node.lives;
      known.member = member;
      return;
    }
    const past: Past = {
      name: node.name,
      disk: node.disks,
      life: node.lives,
      member,
      last: undefined,
      served: ZXID_ZERO,
    };
    this.#pasts.set(node, past);
    node.afterEvent.push(() => {
      if (past.life === node.lives) this.#check(past, isVoter);
    });
  }

  #check(past: Past, isVoter: boolean): void {
    const { name, last } = past;
    const now = past.member.status;
    const { mode, acceptedEpoch, currentEpoch, applied, durable } = now;
    if (
      last?.applied === applied &&
      last.durable === durable &&
      last.mode === mode &&
      last.acceptedEpoch === acceptedEpoch &&
      last.currentEpoch === currentEpoch
    )
      return;
    past.last = now;
    if (last !== undefined && (acceptedEpoch < last.acceptedEpoch || currentEpoch < last.currentEpoch)) {
      throw new Violation(
        "epochs never go back",
        `${name} had accepted ${last.acceptedEpoch} and was in ${last.currentEpoch}, and now has accepted ${acceptedEpoch} and is in ${currentEpoch}`,
      );
    }
    if (isVoter) this.#noteDurable(name, durable);
    if (mode === undefined) {
      // Between terms the tree has what the disk has, that of earlier lives too.
      if (isVoter) this.#noteDurable(name, applied);
      return;
    }
    if (applied < past.served)
      throw new Violation(
        "what is committed never goes back",
        `${name} has served with 0x${toHex(past.served)}, and now does with 0x${toHex(applied)}`,
      );
    if (counterOf(applied) > 0) past.served = applied;
    if (mode === "leader") this.#checkLeader(name, now);
  }

  #noteDurable(name: string, zxid: Zxid): void {
    const voters = this.#durable.get(epochOf(zxid)) ?? new Map<string, Zxid>();
    if (zxid > (voters.get(name) ?? ZXID_ZERO)) this.#durable.set(epochOf(zxid), voters.set(name, zxid));
  }

  #checkLeader(name: string, { currentEpoch, applied }: MemberStatus): void {
    const leader = this.#leaders.get(currentEpoch) ?? name;
    if (leader !== name)
      throw new Violation("one leader an epoch", `${leader} and ${name} led the ensemble in epoch ${currentEpoch}`);
    this.#leaders.set(currentEpoch, name);
    if (epochOf(applied) !== currentEpoch || counterOf(applied) === 0) return;
    const holders = [...(this.#durable.get(currentEpoch)?.values() ?? [])].filter((zxid) => zxid >= applied).length;
    if (holders < this.#quorum)
      throw new Violation(
        "what is committed is on a quorum",
        `${name} has committed 0x${toHex(applied)}, which ${holders} voters have on their disks`,
      );
  }
}
