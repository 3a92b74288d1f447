import type { SimNode } from "../../src/host/sim/node.ts";
import { formatEnsemble, isQuorum, type Ensemble } from "../../src/zookeeper/config/ensemble.ts";
import { counterOf, epochOf, toHex, ZXID_ZERO, type Zxid } from "../../src/zookeeper/protocol/ids.ts";
import type { QuorumMember, MemberStatus } from "../../src/zookeeper/server/quorum-member.ts";
import { Violation } from "./violation.ts";

// Checked across all ZooKeeper members after every event. Invariants:
// 1. A member's accepted and current epochs never decrease, even across restarts.
// 2. A member never serves an older state than it has served before.
// 3. Each epoch has at most one leader.
// 4. Every transaction that a leader commits is on the disks of a quorum of voters.
// 5. In read-only mode, a member's tree, log and epochs do not change.
// 6. With reconfig, a version means the same config on every member, and a member never returns to an older one.
//    Invariant 4 then holds for the leader's config, and a reconfig itself for the previous config too.

/** What is remembered about a member across restarts. */
interface MemberHistory {
  readonly name: string;
  readonly disk: number;
  life: number;
  member: QuorumMember;
  last: MemberStatus | undefined;
  /** The highest zxid that it has served to clients. */
  served: Zxid;
  /** The last config that it has served with, and the one before. */
  configs: readonly [last?: Ensemble, previous?: Ensemble | undefined];
}

export class MemberInvariants {
  readonly #quorum: number;
  readonly #histories = new Map<SimNode, MemberHistory>();
  /** By epoch. */
  readonly #leaders = new Map<number, string>();
  /** By epoch and voter: the last transaction of that epoch on the voter's disk. */
  readonly #durable = new Map<number, Map<string, Zxid>>();

  /** By version. */
  readonly #configs = new Map<number, string>();

  /** `voters` is the smallest size that the ensemble has during the run. */
  constructor(voters: number) {
    this.#quorum = Math.floor(voters / 2) + 1;
  }

  /** For when all members are down, and their data is lost or replaced. */
  forget(): void {
    this.#histories.clear();
    this.#leaders.clear();
    this.#durable.clear();
  }

  /** Call for each new process of a member. */
  watch(node: SimNode, member: QuorumMember, isVoter = true): void {
    const known = this.#histories.get(node);
    if (known?.disk === node.disks) {
      known.life = node.lives;
      known.member = member;
      return;
    }
    const history: MemberHistory = {
      name: node.name,
      disk: node.disks,
      life: node.lives,
      member,
      last: undefined,
      served: ZXID_ZERO,
      configs: [],
    };
    this.#histories.set(node, history);
    node.afterEvent.push(() => {
      if (history.life === node.lives) this.#check(history, isVoter);
    });
  }

  #check(history: MemberHistory, isVoter: boolean): void {
    const { name, last } = history;
    const now = history.member.status;
    const { mode, acceptedEpoch, currentEpoch, applied, durable } = now;
    if (
      last?.applied === applied &&
      last.durable === durable &&
      last.mode === mode &&
      last.ensemble === now.ensemble &&
      last.acceptedEpoch === acceptedEpoch &&
      last.currentEpoch === currentEpoch
    )
      return;
    history.last = now;
    if (last !== undefined && (acceptedEpoch < last.acceptedEpoch || currentEpoch < last.currentEpoch)) {
      throw new Violation(
        "epochs never decrease",
        `${name} had accepted ${last.acceptedEpoch} and was in ${last.currentEpoch}, ` +
          `and now has accepted ${acceptedEpoch} and is in ${currentEpoch}`,
      );
    }
    if (isVoter) this.#noteDurable(name, durable);
    if (last?.ensemble !== now.ensemble) this.#checkConfig(name, now.ensemble);
    if (mode === "read-only" && last?.mode === mode && last.ensemble === now.ensemble)
      throw new Violation("read-only members do not change", `${name}: ${JSON.stringify([last, now])}`);
    if (mode === undefined || mode === "read-only") {
      // While the member is not in a quorum, its tree holds what is on disk, including what earlier processes wrote.
      if (isVoter) this.#noteDurable(name, applied);
      return;
    }
    if (applied < history.served)
      throw new Violation(
        "commits never regress",
        `${name} has served zxid 0x${toHex(history.served)}, and now serves 0x${toHex(applied)}`,
      );
    if (counterOf(applied) > 0) history.served = applied;
    const [config] = history.configs;
    if (config !== undefined && now.ensemble.version < config.version)
      throw new Violation("configs never regress", `${name} has served with\n${formatEnsemble(config)}`);
    if (now.ensemble.version !== config?.version) history.configs = [now.ensemble, config];
    if (mode === "leader") this.#checkLeader(name, now, history.configs[1]);
  }

  #checkConfig(name: string, ensemble: Ensemble): void {
    if (ensemble.version === 0) return;
    const text = formatEnsemble(ensemble);
    const known = this.#configs.get(ensemble.version) ?? text;
    if (known !== text) throw new Violation("one config per version", `${name} has\n${text}\nand another\n${known}`);
    this.#configs.set(ensemble.version, text);
  }

  #noteDurable(name: string, zxid: Zxid): void {
    const voters = this.#durable.get(epochOf(zxid)) ?? new Map<string, Zxid>();
    if (zxid > (voters.get(name) ?? ZXID_ZERO)) this.#durable.set(epochOf(zxid), voters.set(name, zxid));
  }

  #checkLeader(name: string, { currentEpoch, applied, ensemble }: MemberStatus, previous: Ensemble | undefined): void {
    const leader = this.#leaders.get(currentEpoch) ?? name;
    if (leader !== name)
      throw new Violation("one leader per epoch", `${leader} and ${name} led the ensemble in epoch ${currentEpoch}`);
    this.#leaders.set(currentEpoch, name);
    if (epochOf(applied) !== currentEpoch || counterOf(applied) === 0) return;
    const holders = [...(this.#durable.get(currentEpoch) ?? [])].filter(([, zxid]) => zxid >= applied);
    const hasQuorumOf = ({ members, ...rest }: Ensemble): boolean => {
      const held = members.filter(({ host }) => holders.some(([holder]) => holder === host));
      return isQuorum({ members, ...rest }, new Set(held.map(({ id }) => id)));
    };
    // The config is activated just before its own transaction is applied.
    const configs = [
      ...(applied >= ensemble.version ? [ensemble] : []),
      ...(applied <= ensemble.version && previous !== undefined ? [previous] : []),
    ];
    if (ensemble.version === 0 ? holders.length < this.#quorum : !configs.every(hasQuorumOf))
      throw new Violation(
        "every commit is on a quorum",
        `${name} has committed 0x${toHex(applied)}, which is on the disks of [${holders.map(([holder]) => holder).join()}]`,
      );
  }
}
