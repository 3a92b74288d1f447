import { isQuorum, voters, type Ensemble } from "../../config/ensemble.ts";

/** The voters and quorum rule of the current configuration and, during a reconfiguration, the next one. */
export interface Electorate {
  /** Ids of the voters of either configuration. */
  readonly voters: ReadonlySet<number>;
  /** Ids of the voters of the current configuration. */
  readonly currentVoters: ReadonlySet<number>;
  /** Whether these are a quorum of each configuration. */
  isQuorum(ids: ReadonlySet<number>): boolean;
  isCurrentQuorum(ids: ReadonlySet<number>): boolean;
  /** False for a voter with weight 0, and for one that only the next configuration has. */
  mayLead(id: number): boolean;
}

/**
 * `next` is a proposed but uncommitted configuration, whose quorum is required too if it is newer.
 * Source: FastLeaderElection.termPredicate.
 */
export function electorateOf(current: Ensemble, next?: Ensemble): Electorate {
  const newer = next !== undefined && next.version > current.version ? next : undefined;
  const currentVoters = new Set(voters(current).map(({ id }) => id));
  return {
    currentVoters,
    voters: new Set(
      [current, ...(next === undefined ? [] : [next])].flatMap((ensemble) => voters(ensemble).map(({ id }) => id)),
    ),
    isQuorum: (ids) => isQuorum(current, ids) && (newer === undefined || isQuorum(newer, ids)),
    isCurrentQuorum: (ids) => isQuorum(current, ids),
    mayLead: (id) => currentVoters.has(id) && current.groups?.weights.get(id) !== 0,
  };
}
