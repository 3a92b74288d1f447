import { isDeepStrictEqual } from "node:util";

/** The one rule that decides between a cluster's settings and a backup's: configs, quotas, users and ACLs alike. */

export type Values<T = string> = Readonly<Record<string, T>>;

export type Precedence = "cluster-only" | "cluster-wins" | "backup-wins" | "newer-wins";

interface Versions<T> {
  readonly present: T;
  readonly copied: T;
  /** For `newer-wins`: the cluster's version at a time before the backup. Undefined if the backup is the older side. */
  readonly baseline?: T | undefined;
}

interface Merged<T> {
  readonly values: Values<T>;
  /** The values that the cluster gets from the backup. */
  readonly taken: Values<T>;
  /** The keys for which the cluster does not get the backup's value. */
  readonly overruled: readonly string[];
}

function decide<T>(
  precedence: Precedence,
  ofCluster: T | undefined,
  ofBackup: T | undefined,
  isAsInBaseline: boolean,
): T | undefined {
  switch (precedence) {
    case "cluster-only":
      return ofCluster;
    case "cluster-wins":
      return ofCluster ?? ofBackup;
    case "backup-wins":
      return ofBackup ?? ofCluster;
    case "newer-wins":
      // What the operator has set or removed since the baseline is newer still.
      return isAsInBaseline ? ofBackup : ofCluster;
  }
}

export function merge<T>(precedence: Precedence, { present, copied, baseline }: Versions<Values<T>>): Merged<T> {
  const choose = (key: string): T | undefined => {
    const ofCluster = ownValue(present, key);
    return decide(
      precedence,
      ofCluster,
      ownValue(copied, key),
      baseline !== undefined && has(baseline, key, ofCluster),
    );
  };
  // Znodes keep this order.
  const keys = Object.keys(precedence === "backup-wins" ? { ...present, ...copied } : { ...copied, ...present });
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

/** For things that are there or not, such as ACLs. */
export function mergeLists<T>(
  precedence: Precedence,
  { present, copied, baseline }: Versions<readonly T[]>,
  keyOf: (item: T) => string,
): Record<"all" | "taken", T[]> {
  const byKey = (items: readonly T[]): Map<string, T> => new Map(items.map((item) => [keyOf(item), item]));
  const [ofCluster, ofBackup, ofBaseline] = [byKey(present), byKey(copied), baseline && byKey(baseline)];
  const [all, taken]: [T[], T[]] = [[], []];
  for (const key of new Set([...ofBackup.keys(), ...ofCluster.keys()])) {
    const item = decide(precedence, ofCluster.get(key), ofBackup.get(key), ofBaseline?.has(key) === ofCluster.has(key));
    if (item === undefined) continue;
    all.push(item);
    if (!ofCluster.has(key)) taken.push(item);
  }
  return { all, taken };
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
