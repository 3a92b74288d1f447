/** `odradek deploy` gives a host's Nth broker the host's id plus N times this. KRaft's controllers take the first step. */
export const BROKER_ID_STEP = 1000;

/** A broker's rack, unless it has none or only the one that `odradek deploy` derives from its host. */
export function chosenRack(id: number, rack: string | null | undefined): string | undefined {
  return rack === null || rack === "" || rack === `host-${id % BROKER_ID_STEP}` ? undefined : rack;
}

/** The most replicas that any rack gets when they are spread evenly over racks with these numbers of machines. */
export function evenShare(machines: readonly number[], replicas: number): number {
  let left = replicas;
  let share = 0;
  // What a small rack cannot take goes to the larger ones.
  for (const [index, count] of machines.toSorted((a, b) => a - b).entries()) {
    share = Math.min(count, Math.floor(left / (machines.length - index)));
    left -= share;
  }
  return share;
}
