import { assert } from "../../../lib/assert.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { parseConnectString } from "../../../zookeeper/client/connect-string.ts";
import type { MemberSpec } from "../cluster-file/spec.ts";
import { settingsPath } from "../layout.ts";
import { isSameNode } from "../survey/facts.ts";
import type { Draft } from "./draft.ts";
import { isAmong, isMajority, type MemberChange } from "./member-change.ts";
import type { PlannedServer } from "./planned-server.ts";
import { restartOf, type Gate } from "./steps.ts";

/** Gives the ensemble's seat with one id to `member`, or to nobody. docs/internals/deploy.md explains the order. */
export class SeatChange {
  readonly #draft: Draft;
  readonly #from: readonly MemberSpec[];
  readonly #staying: readonly MemberSpec[];
  /** The member that gets the seat, if any. */
  readonly #coming: readonly MemberSpec[];
  readonly #to: readonly MemberSpec[];
  readonly #leaver: PlannedServer | undefined;
  readonly #joiner: PlannedServer | undefined;
  /** The members that have the new list. */
  readonly #ahead: MemberSpec[] = [];

  constructor(draft: Draft, id: number, member: MemberSpec | undefined) {
    this.#draft = draft;
    this.#from = draft.members;
    this.#staying = draft.members.filter((one) => one.id !== id);
    assert(this.#staying.length > 0, "a member stays and keeps the data");
    this.#coming = member === undefined ? [] : [member];
    this.#to = [...this.#staying, ...this.#coming].toSorted((a, b) => a.id - b.id);
    this.#leaver = draft.formerMember(id);
    this.#joiner = member && draft.serverAt(member);
  }

  plan(): void {
    const draft = this.#draft;
    if (this.#leaver?.running.has("zookeeper") === true) redirectBrokers(draft, this.#leaver);
    const hasQuorum = this.#hasQuorum(this.#from);
    if (hasQuorum) this.#check(draft.asItRuns(true));
    if (this.#mustLeaveFirst() || this.#canSpareLeaver()) this.#retireLeaver();
    else this.#deposeLeaver();
    draft.setMembers(this.#to);
    const started = this.#startStopped();
    if (started > 0 || !hasQuorum) this.#awaitSurvivors();
    this.#restartMembers({ joins: this.#joiner?.installed.has("zookeeper") === false });
    this.#retireLeaver();
    if (this.#hasQuorum(this.#to)) this.#check(hasQuorum ? draft.asItRuns(true) : this.#gate());
  }

  /** Completes the change that an interrupted run has begun. It waits for no broker, since there may be no quorum. */
  resume(): void {
    if (this.#mustLeaveFirst()) this.#retireLeaver();
    this.#draft.setMembers(this.#to);
    pushAll(this.#ahead, this.#draft.ensemble.holdersOf(this.#to));
    this.#startStopped();
    this.#awaitSurvivors();
    this.#restartMembers({ joins: false });
    this.#retireLeaver();
    if (this.#hasQuorum(this.#to)) this.#check(this.#gate());
  }

  /** It is down anyway, or its successor needs its id. */
  #mustLeaveFirst(): boolean {
    return this.#leaver?.running.has("zookeeper") !== true || this.#joiner !== undefined;
  }

  /** Whether the others have a quorum while one of them restarts. */
  #canSpareLeaver(): boolean {
    return isMajority(this.#staying.filter((one) => this.#draft.runsMember(one)).slice(1), this.#from);
  }

  #retireLeaver(): void {
    if (this.#leaver !== undefined) this.#draft.retire(this.#leaver, ["zookeeper"], undefined);
  }

  /** Restarts the leaver, so that it does not lead members that no longer list it. */
  #deposeLeaver(): void {
    if (this.#leaver !== undefined && this.#staying.length > 2)
      this.#draft.add([{ ...restartOf(this.#leaver.place, ["zookeeper"]), gate: this.#gate() }]);
  }

  /** Returns how many there were. */
  #startStopped(): number {
    const stopped = this.#others().filter(({ running }) => !running.has("zookeeper"));
    this.#restart(stopped);
    return stopped.length;
  }

  /** An empty member with a known id votes at once. Together with one that is behind, it could outvote the rest. */
  #awaitSurvivors(): void {
    if (this.#isReplacing() && this.#hasQuorum(this.#to)) this.#check(this.#gate());
  }

  #restartMembers({ joins }: { readonly joins: boolean }): void {
    // Without a quorum there is none to lose, and the one that the new member brings then lasts.
    if (this.#isReplacing() && !this.#hasQuorum(this.#to)) this.#restart(this.#others());
    if (this.#joiner !== undefined) this.#restart([this.#joiner], joins);
    this.#restart(this.#others());
  }

  #restart(servers: readonly PlannedServer[], joins = false): void {
    const draft = this.#draft;
    const stopped = servers.filter(({ running }) => !running.has("zookeeper"));
    const gate = this.#gate();
    const updates = servers.map((server) => draft.update(server, draft.nodeAt(server), ["zookeeper"], gate));
    pushAll(this.#ahead, [...stopped.map(({ place }) => place), ...this.#coming]);
    const running = this.#running();
    const behind = running.filter((one) => !isAmong(this.#ahead, one));
    const change: MemberChange = { from: this.#from, to: this.#to, running, behind };
    draft.add(updates.map((update) => update && { ...update, joins, change }));
    pushAll(
      this.#ahead,
      servers.map(({ place }) => place),
    );
  }

  #check(gate: Gate): void {
    const step = { kind: "check", gate } as const;
    if (JSON.stringify(this.#draft.steps.at(-1)) !== JSON.stringify(step)) this.#draft.push(step);
  }

  #isReplacing(): boolean {
    return this.#joiner?.running.has("zookeeper") === false && this.#from.length === this.#to.length;
  }

  #others(): PlannedServer[] {
    return this.#staying.flatMap((one) => this.#draft.serverAt(one) ?? []).filter(({ isReachable }) => isReachable);
  }

  #running(): MemberSpec[] {
    return [...this.#from, ...this.#coming].filter((one) => this.#draft.runsMember(one));
  }

  #hasQuorum(list: readonly MemberSpec[]): boolean {
    return isMajority(this.#running(), list);
  }

  #gate(): Gate {
    return { members: this.#running(), brokers: [], excused: [] };
  }
}

/** Restarts the brokers that know no other member than one that is about to leave. */
export function redirectBrokers(draft: Draft, leaver: PlannedServer): void {
  const others = draft.members.filter((member) => draft.runsMember(member) && !isSameNode(member, leaver.place));
  const isCutOff = (server: PlannedServer): boolean => {
    const connect = server.setting(settingsPath(draft.spec, "kafka"), "zookeeper.connect");
    if (connect === undefined || !server.running.has("kafka")) return false;
    return !parseConnectString(connect).servers.some(({ host }) => others.some(({ address }) => address === host));
  };
  draft.rollBrokers(draft.listed.filter(isCutOff));
}
