import { CONTROLLER, controllersOf, type ClusterSpec, type MemberSpec } from "../cluster-file/spec.ts";
import type { PlannedServer } from "../plan/planned-server.ts";
import type { Step } from "../plan/steps.ts";
import { isRunning, isSameNode, quorumIn, type SiteFacts, type Visit } from "../survey/facts.ts";
import { controllerOwner, progressOf } from "./progress.ts";
import { controllerId, hostIdOf } from "./settings.ts";

/** What a change of voters needs of the planner. */
export interface VoterPlan {
  readonly servers: readonly PlannedServer[];
  readonly push: (step: Step) => void;
  readonly start: (server: PlannedServer) => void;
  readonly retire: (server: PlannedServer) => void;
}

/** The controllers that have a vote, after the steps that have been planned so far. Without KRaft there are none. */
export class Voters {
  /** Those that run, or are to be started with the data that they have. */
  current: readonly MemberSpec[];
  /** The hosts whose vote is of no use: their server or its data is gone, or it is down and not to come back. */
  readonly lost: readonly number[];
  readonly #wanted: readonly MemberSpec[];

  constructor(spec: ClusterSpec, survey: SiteFacts) {
    this.#wanted = this.current = controllersOf(spec);
    this.lost = [];
    if (spec.kraft === undefined || !progressOf(spec, survey).usesQuorum) return;
    const quorum = quorumIn(survey.cluster);
    const visits = [...survey.servers, ...survey.departed];
    const votes = (visit: Visit): boolean => {
      const { place, facts, failure } = visit;
      if (failure?.kind === "skipped") return this.#isWanted(place);
      const owner = controllerOwner(spec, facts);
      if (owner === undefined || !(this.#isWanted(place) || isRunning(survey.cluster, visit, CONTROLLER))) return false;
      const voter = quorum?.voters.find(({ id }) => id === controllerId(place.id));
      return quorum === undefined || voter?.directoryId === owner.directoryId;
    };
    this.current = visits.filter(votes).map(({ place }) => place);
    // Without a leader to ask, any of these may have a vote. Taking one away that does not exist does no harm.
    const suspects = visits.filter(
      ({ place, facts }) => this.#isWanted(place) || facts?.units[CONTROLLER].isLoaded !== false,
    );
    const ids = quorum?.voters.map(({ id }) => hostIdOf(id)) ?? suspects.map(({ place }) => place.id);
    this.lost = [...new Set(ids)].filter((id) => !this.current.some((voter) => voter.id === id));
  }

  has(node: MemberSpec): boolean {
    return this.current.some((voter) => isSameNode(voter, node));
  }

  /** Kafka changes one vote at a time. Lost ones go first and working ones last, which keeps the quorum strongest. */
  change({ servers, push, start, retire }: VoterPlan): void {
    const check = (): void =>
      push({ kind: "check", gate: { members: [], brokers: [], excused: [], controllers: this.current } });
    const join = (server: PlannedServer): void => {
      start(server);
      push({ kind: "quorum", action: { name: "add-voter", node: server.place }, voters: this.current });
      this.current = [...this.current, server.place];
    };
    for (const id of this.lost) push({ kind: "quorum", action: { name: "remove-voter", id }, voters: this.current });
    const leaving = servers.filter(({ place }) => !this.#isWanted(place));
    for (const server of leaving) if (!this.has(server.place)) retire(server);
    const joining = servers.filter(({ place }) => this.#isWanted(place) && !this.has(place));
    const successorOf = ({ place }: PlannedServer) => joining.find((one) => one.place.id === place.id);
    const voting = leaving.filter(({ place }) => this.has(place));
    for (const server of joining) if (!voting.some((one) => successorOf(one) === server)) join(server);
    for (const server of voting.toSorted((a, b) => Number(!successorOf(a)) - Number(!successorOf(b)))) {
      check();
      push({ kind: "quorum", action: { name: "remove-voter", id: server.place.id }, voters: this.current });
      this.current = this.current.filter((voter) => !isSameNode(voter, server.place));
      retire(server);
      const successor = successorOf(server);
      if (successor !== undefined) join(successor);
    }
    for (const id of [...this.lost, ...voting.map(({ place }) => place.id)])
      if (!this.#wanted.some((one) => one.id === id))
        push({ kind: "quorum", action: { name: "unregister-controller", id } });
  }

  #isWanted(node: MemberSpec): boolean {
    return this.#wanted.some((one) => isSameNode(one, node));
  }
}
