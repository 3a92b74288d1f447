import { NOTHING, type Original } from "./original.ts";

/** Works out the original of a server that joins an adopted cluster: it gets what most of the others have. */

interface Donor {
  readonly original: Original;
  /** The settings that the cluster file gives this server and not the new one. */
  readonly hostOnly: readonly string[];
}

export interface Inheritance {
  readonly original: Original;
  /** The settings and variables on which no majority agrees. */
  readonly disputed: readonly string[];
  /** The settings that name a server at another address. */
  readonly outdated?: readonly string[];
}

export function inherit(donors: readonly Donor[]): Inheritance {
  const adopted = donors.filter(({ original }) => original !== NOTHING);
  if (2 * adopted.length <= donors.length) return { original: NOTHING, disputed: [] };
  const disputed: string[] = [];
  const agreed = (part: "settings" | "variables"): Map<string, string> => {
    const result = new Map<string, string>();
    for (const name of new Set(adopted.flatMap(({ original }) => [...original[part].keys()]))) {
      const typical = adopted.filter(({ hostOnly }) => !hostOnly.includes(name));
      const voters = typical.length > 0 ? typical : adopted;
      const majority = majorityOf(voters.map(({ original }) => original[part].get(name)));
      // Only the operator knows in which rack a further server stands.
      const isUnknown = name === "broker.rack" && adopted.length > 1;
      if (majority === undefined || isUnknown) disputed.push(name);
      else if (majority.value !== undefined) result.set(name, majority.value);
    }
    return result;
  };
  const environmentFiles = [...new Set(adopted.flatMap(({ original }) => original.environmentFiles))];
  return { original: { settings: agreed("settings"), variables: agreed("variables"), environmentFiles }, disputed };
}

function majorityOf<Value>(votes: readonly Value[]): { readonly value: Value } | undefined {
  for (const value of new Set(votes))
    if (2 * votes.filter((vote) => vote === value).length > votes.length) return { value };
  return undefined;
}
