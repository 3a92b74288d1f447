import * as fc from "fast-check";

/** Picks one of the options. Earlier ones are simpler. */
export type Pick = <T>(options: readonly T[]) => T;

export function picker(choices: readonly number[]): Pick {
  let at = 0;
  return <T>(options: readonly T[]) => options[(choices[at++] ?? 0) % options.length] as T;
}

export const choices = fc.noBias(fc.array(fc.nat(5039), { minLength: 80, maxLength: 80 }));

/** Two things built from nearly the same choices, as two versions of a schema are. */
export function related<T>(build: (pick: Pick) => T): fc.Arbitrary<[T, T]> {
  const changes = fc.array(fc.tuple(fc.nat(5039), fc.nat(5039)), { minLength: 1, maxLength: 3 });
  return fc.tuple(choices, fc.noBias(changes)).map(([first, changed]) => {
    let used = 0;
    const pick = picker(first);
    const original = build((options) => {
      used++;
      return pick(options);
    });
    const second = [...first];
    for (const [at, choice] of changed) second[at % Math.min(used, first.length)] = choice;
    return [original, build(picker(second))];
  });
}
