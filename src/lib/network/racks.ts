/** `odradek deploy` gives a host's Nth broker the host's id plus N times this. KRaft's controllers take the first step. */
export const BROKER_ID_STEP = 1000;

/** The first broker on the same host, if `odradek deploy` has chosen the ids. */
export function firstBrokerOf(id: number): number {
  return id < 2 * BROKER_ID_STEP ? id : id % BROKER_ID_STEP;
}

/** A broker's rack, unless it has none or only the one that `odradek deploy` derives from its host. */
export function chosenRack(id: number, rack: string | null | undefined): string | undefined {
  return rack === null || rack === "" || rack === `host-${firstBrokerOf(id)}` ? undefined : rack;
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

/** The chosen racks by broker id. Empty unless there are at least two. */
export function spannedRacks(
  brokers: readonly { readonly id: number; readonly rack?: string | null | undefined }[],
): ReadonlyMap<number, string> {
  const racks = new Map<number, string>();
  for (const { id, rack } of brokers) {
    const chosen = chosenRack(id, rack);
    if (chosen !== undefined) racks.set(id, chosen);
  }
  return new Set(racks.values()).size > 1 ? racks : new Map();
}

/** Whether one rack has all in-sync replicas. A partition with a single replica is not meant to survive, and does not count. */
export function isInOneRack(
  isr: readonly number[],
  replicationFactor: number,
  racks: ReadonlyMap<number, string>,
): boolean {
  const rack = racks.get(isr[0] ?? -1);
  return replicationFactor > 1 && rack !== undefined && isr.every((id) => racks.get(id) === rack);
}
