import { isQuorum, voters, type Ensemble } from "../../config/ensemble.ts";

/** The voters and quorum rule of the current configuration and, during a reconfiguration, the next one. */
export interface Electorate {
  /** Ids of the voters of either configuration. */
  readonly voters: ReadonlySet<number>;
  /** Whether these are a quorum of each configuration. */
  isQuorum(ids: ReadonlySet<number>): boolean;
  /** False for a voter with weight 0. */
  mayLead(id: number): boolean;
}

/**
 * `next` is a proposed but uncommitted configuration, whose quorum is required too if it is newer.
 * Source: FastLeaderElection.termPredicate.
 */
export function electorateOf(current: Ensemble, next?: Ensemble): Electorate {
  const newer = next !== undefined && next.version > current.version ? next : undefined;
  return {
    voters: new Set(
      [current, ...(next === undefined ? [] : [next])].flatMap((ensemble) => voters(ensemble).map(({ id }) => id)),
    ),
    isQuorum: (ids) => isQuorum(current, ids) && (newer === undefined || isQuorum(newer, ids)),
    mayLead: (id) => current.groups?.weights.get(id) !== 0,
  };
}
