import { isDeepStrictEqual } from "node:util";

/** The one rule that decides between a cluster's settings and a backup's: configs, quotas, users and ACLs alike. */

export type Values<T = string> = Readonly<Record<string, T>>;

export type Precedence =
  | "cluster-only"
  | "cluster-wins"
  | "backup-wins"
  /** Like `backup-wins`, but what the cluster has from an earlier version of the backup goes when the backup drops it. */
  | "backup-followed"
  | "backup-only"
  | "newer-wins";

interface Versions<T> {
  readonly present: T;
  readonly copied: T;
  /** For `newer-wins`: the cluster's version at a time before the backup. Undefined if the backup is the older side. */
  readonly baseline?: T | undefined;
  /** For `backup-followed`: the versions of the backup from which the cluster may have got something. */
  readonly history?: readonly T[];
}

interface Merged<T> {
  readonly values: Values<T>;
  /** The values that the cluster gets from the backup. */
  readonly taken: Values<T>;
  /** The keys for which the cluster does not get the backup's value. */
  readonly overruled: readonly string[];
}

/** Where the cluster's value may have come from. */
interface Origin {
  readonly isAsInBaseline: boolean;
  readonly isInHistory: boolean;
}

function decide<T>(
  precedence: Precedence,
  ofCluster: T | undefined,
  ofBackup: T | undefined,
  { isAsInBaseline, isInHistory }: Origin,
): T | undefined {
  switch (precedence) {
    case "cluster-only":
      return ofCluster;
    case "cluster-wins":
      return ofCluster ?? ofBackup;
    case "backup-wins":
      return ofBackup ?? ofCluster;
    case "backup-followed":
      return ofBackup ?? (isInHistory ? undefined : ofCluster);
    case "backup-only":
      return ofBackup;
    case "newer-wins":
      // What the operator has set or removed since the baseline is newer still.
      return isAsInBaseline ? ofBackup : ofCluster;
  }
}

export function merge<T>(
  precedence: Precedence,
  { present, copied, baseline, history = [] }: Versions<Values<T>>,
): Merged<T> {
  const isInHistory = (key: string): boolean => history.some((earlier) => has(earlier, key, ownValue(present, key)));
  const choose = (key: string): T | undefined => {
    const ofCluster = ownValue(present, key);
    return decide(precedence, ofCluster, ownValue(copied, key), {
      isAsInBaseline: baseline !== undefined && has(baseline, key, ofCluster),
      isInHistory: isInHistory(key),
    });
  };
  // Znodes keep this order.
  const addsToOwn = precedence === "backup-wins" || precedence === "backup-followed";
  const own = withKeys(present, (key) => !isInHistory(key));
  const keys = Object.keys(addsToOwn ? { ...own, ...copied } : { ...copied, ...present });
  const entries = keys.flatMap((key) => {
    const value = choose(key);
    return value === undefined ? [] : [[key, value] as const];
  });
  return {
    values: Object.fromEntries(entries),
    taken: Object.fromEntries(entries.filter(([key, value]) => !has(present, key, value))),
    overruled: Object.keys(copied).filter((key) => !has(copied, key, choose(key))),
  };
}

/** For things that are there or not, such as ACLs. The cluster gains those that are `taken`, and loses the `removed` ones. */
export function mergeLists<T>(
  precedence: Precedence,
  { present, copied, baseline, history = [] }: Versions<readonly T[]>,
  keyOf: (item: T) => string,
): Record<"all" | "taken" | "removed", T[]> {
  const byKey = (items: readonly T[]): Map<string, T> => new Map(items.map((item) => [keyOf(item), item]));
  const [ofCluster, ofBackup, ofBaseline] = [byKey(present), byKey(copied), baseline && byKey(baseline)];
  const ofHistory = byKey(history.flat());
  const [all, taken, removed]: [T[], T[], T[]] = [[], [], []];
  for (const key of new Set([...ofBackup.keys(), ...ofCluster.keys()])) {
    const before = ofCluster.get(key);
    const item = decide(precedence, before, ofBackup.get(key), {
      isAsInBaseline: ofBaseline?.has(key) === ofCluster.has(key),
      isInHistory: ofHistory.has(key),
    });
    if (item !== undefined) all.push(item);
    if (item !== undefined && before === undefined) taken.push(item);
    if (item === undefined && before !== undefined) removed.push(before);
  }
  return { all, taken, removed };
}

export function withKeys<T>(values: Values<T>, isWanted: (key: string) => boolean): Values<T> {
  return Object.fromEntries(Object.entries(values).filter(([key]) => isWanted(key)));
}

function has<T>(values: Values<T>, key: string, value: T | undefined): boolean {
  return isDeepStrictEqual(ownValue(values, key), value);
}

/** A user may be called "constructor". */
function ownValue<T>(values: Values<T>, key: string): T | undefined {
  return Object.hasOwn(values, key) ? values[key] : undefined;
}
