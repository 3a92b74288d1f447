import { Condition, type ConditionReport } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { voters, type Member } from "../config/ensemble.ts";
import type { MemberProblem } from "../protocol/member-problem.ts";
import type { Membership } from "./membership.ts";

export interface QuorumMonitorOptions {
  readonly membership: Pick<Membership, "self" | "current" | "next">;
  /** Why this election has not heard from a member; undefined if it has. */
  silenceOf(id: number): string | undefined;
}

/** Longer than a normal election. */
const GRACE_MS = 2000;

/** Reports what a member that is not serving is waiting for. */
export class QuorumMonitor {
  readonly #options: QuorumMonitorOptions;
  readonly #condition: Condition;
  readonly #clock: Host["clock"];
  #leader: number | undefined;
  #lookingSinceMs = 0;
  #hasServed = false;
  #connectFailure: { readonly leader: number | undefined; readonly reason: string } | undefined;

  constructor(host: Host, options: QuorumMonitorOptions) {
    this.#options = options;
    this.#clock = host.clock;
    this.#condition = new Condition(host, host.log, { graceMs: GRACE_MS });
  }

  get problem(): MemberProblem | undefined {
    if (this.#leader !== undefined || this.#clock.monotonicMs() - this.#lookingSinceMs < GRACE_MS)
      return this.#connectFailure && { kind: "leader-unreachable", reason: this.#connectFailure.reason };
    // At start-up it is normal to wait for the others.
    const missing = this.#hasServed ? this.#missing() : [];
    if (missing.length === 0) return undefined;
    return { kind: "peers-unreachable", reason: `it gets no response from ${namesOf(missing)}` };
  }

  /** `connectFailure` is why the leader's quorum port could not be reached, if that ended the term. */
  stoppedFollowing(connectFailure: string | undefined): void {
    this.#connectFailure = connectFailure === undefined ? undefined : { leader: this.#leader, reason: connectFailure };
  }

  /** The member is not serving and has started an election. */
  looking(): void {
    this.#leader = undefined;
    this.#lookingSinceMs = this.#clock.monotonicMs();
    this.#condition.holds(() => this.#describe());
  }

  /** A leader was elected. The member serves once it and a quorum have synced with that leader. */
  elected(leader: number): void {
    this.#leader = leader;
    if (this.#connectFailure?.leader !== leader) this.#connectFailure = undefined;
  }

  synced(): void {
    this.#hasServed = true;
    this.#connectFailure = undefined;
    this.#condition.end("Member is part of a quorum", { leader: this.#leader });
  }

  close(): void {
    this.#condition.close();
  }

  #describe(): ConditionReport {
    const { self, current: ensemble } = this.#options.membership;
    const leader = ensemble.members.find(({ id }) => id === this.#leader);
    if (leader === undefined) return this.#noQuorum();
    const address = formatAddress({ host: leader.host, port: leader.quorumPort });
    return leader.id === self.id
      ? {
          message: "Not serving: elected leader, waiting for a quorum of followers to sync",
          reason: "too few followers have connected and caught up",
          action: `If this lasts, check that the other members can reach ${address}`,
        }
      : {
          message: "Not serving: syncing with the elected leader",
          reason: "this member has not yet connected to the leader and caught up",
          action: `If this lasts, check that this member can reach ${address}, and see the leader's log`,
          fields: { leader: leader.id },
        };
  }

  #missing(): (Member & { readonly silence: string })[] {
    const { self, current, next } = this.#options.membership;
    const voting = voters(current);
    const joining = (next === undefined ? [] : voters(next)).filter(({ id }) => !voting.some((one) => one.id === id));
    return [...voting, ...joining].flatMap((member) => {
      const silence = member.id === self.id ? undefined : this.#options.silenceOf(member.id);
      return silence === undefined ? [] : [{ ...member, silence }];
    });
  }

  #noQuorum(): ConditionReport {
    const { current, next } = this.#options.membership;
    const voting = voters(current);
    const missing = this.#missing();
    const pending = next === undefined ? "" : ", and a quorum of the config that a pending reconfig proposes";
    const needed = `${Math.floor(voting.length / 2) + 1} of ${voting.length} voting members are needed${pending}`;
    if (missing.length === 0)
      return {
        message: "No quorum",
        reason: `${needed}: all have responded, but they have not agreed on a leader`,
        action: "If this lasts, check that all members have the same server.N lines and different myid files",
      };
    return {
      message: "No quorum",
      reason: `${needed}: waiting for ${namesOf(missing)}`,
      action: "Start those members. If they are running, check the network, the firewall and the server.N lines",
      fields: { missing: missing.map(({ id, silence }) => `member ${id}: ${silence}`) },
    };
  }
}

function namesOf(members: readonly Member[]): string {
  return members
    .map(({ id, host, electionPort }) => `member ${id} (${formatAddress({ host, port: electionPort })})`)
    .join(" and ");
}
