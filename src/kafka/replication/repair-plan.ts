import { OPEN_END, type Damage, type OffsetRange } from "../log/recovery/damage-file.ts";
import type { LogRepair } from "../log/recovery/repair-log.ts";
import type { Leadership } from "./partition.ts";
import { isLeading, readHole, readLogEnd, type DamagedReplica, type RepairLink } from "./repair-source.ts";

/** About the most that one step of a repair holds in memory. */
const STEP_BYTES = 16 * 1024 * 1024;

export interface RepairInputs {
  readonly localId: number;
  readonly replica: DamagedReplica;
  readonly damage: Damage;
  readonly assignment: Leadership;
  /** Undefined if the broker is not live. */
  linkTo(broker: number): RepairLink | undefined;
  /** Whether an operator has chosen to go on without the replicas that do not respond. */
  acceptsLoss(): Promise<boolean>;
}

export type RepairPlan =
  /** `lost`: the offsets that the partition loses by this step. */
  | { readonly kind: "step"; readonly step: LogRepair; readonly lost: readonly OffsetRange[] }
  /** Add the broker to the ISR, so that the controller can elect it. */
  | { readonly kind: "handOver"; readonly to: number }
  | { readonly kind: "wait"; readonly for: "controller" | "leader" }
  | { readonly kind: "wait"; readonly for: "replicas"; readonly brokers: readonly number[] };

/** Asks the other replicas for the records that a damaged one has lost, and decides on its next step. */
export function planRepair(inputs: RepairInputs): Promise<RepairPlan> {
  const { isr } = inputs.assignment;
  if (!isr.includes(inputs.localId)) return fromLeader(inputs);
  if (isr.length > 1) return Promise.resolve({ kind: "wait", for: "controller" });
  const { holes, epochs, knownOffset } = inputs.damage;
  const vanished = epochs.length === 0 && knownOffset === 0 && holes[0]?.from === 0 && holes[0].to === OPEN_END;
  return vanished ? toMostComplete(inputs) : fromAnyReplica(inputs);
}

/**
 * The last in-sync replica has nothing left, not even the epochs by which it would recognize its records. As in Raft,
 * the log with the latest epoch, and of those the longest, has every committed record that any other has.
 */
async function toMostComplete(inputs: RepairInputs): Promise<RepairPlan> {
  const { localId, replica, assignment } = inputs;
  const silent: number[] = [];
  let best = { broker: localId, epoch: -1, offset: 0 };
  for (const broker of assignment.replicas.filter((one) => one !== localId)) {
    const link = inputs.linkTo(broker);
    const end = link && (await readLogEnd(link, replica));
    if (end === undefined) silent.push(broker);
    else if ((end.epoch - best.epoch || end.offset - best.offset) > 0) best = { broker, ...end };
  }
  if (silent.length > 0 && !(await inputs.acceptsLoss())) return { kind: "wait", for: "replicas", brokers: silent };
  if (best.broker === localId)
    return { kind: "step", step: { kind: "end", cutAt: OPEN_END }, lost: silent.length > 0 ? inputs.damage.holes : [] };
  return assignment.leader === localId ? { kind: "handOver", to: best.broker } : { kind: "wait", for: "controller" };
}

/** The leader has every committed record, so its word is final. Normal replication restores the end of the log. */
async function fromLeader(inputs: RepairInputs): Promise<RepairPlan> {
  const { localId, replica, damage, assignment } = inputs;
  const link = inputs.linkTo(assignment.leader);
  const request = { replicaId: localId, leaderEpoch: assignment.leaderEpoch };
  const wait = { kind: "wait", for: "leader" } as const;
  if (link === undefined || !(await isLeading(link, replica, request))) return wait;
  const holes = damage.holes.filter((hole) => hole.to !== OPEN_END);
  const { fills, silent, continued } = await readHoles(inputs, holes, [assignment.leader]);
  if (fills.length > 0) return { kind: "step", step: { kind: "fill", fills }, lost: [] };
  if (silent.length > 0 || !(await isLeading(link, replica, request))) return wait;
  const cutAt = holes.find((hole) => !continued.has(hole))?.from ?? OPEN_END;
  return { kind: "step", step: { kind: "end", cutAt }, lost: [] };
}

/**
 * The last in-sync replica cannot hand over, but the others were in sync until they left, perhaps only moments ago. So
 * a record is lost only once each of them has said that it does not have it.
 */
async function fromAnyReplica(inputs: RepairInputs): Promise<RepairPlan> {
  const { holes, knownOffset } = inputs.damage;
  const others = inputs.assignment.replicas.filter((broker) => broker !== inputs.localId);
  const { fills, silent, continued } = await readHoles(inputs, holes, others);
  if (fills.length > 0) return { kind: "step", step: { kind: "fill", fills }, lost: [] };
  if (silent.length > 0 && !(await inputs.acceptsLoss())) return { kind: "wait", for: "replicas", brokers: silent };
  // Records that were neither flushed nor known to be committed, and that reached no other replica, are a write that a
  // power loss has stored out of order. Their producers will send them again, so nothing may remain after them.
  const torn =
    others.length > 0 && silent.length === 0
      ? holes.find((hole) => hole.from >= knownOffset && !continued.has(hole))
      : undefined;
  const cutAt = torn?.from ?? OPEN_END;
  const lost = [...holes.filter((hole) => hole.from < cutAt), ...(torn ? [{ from: cutAt, to: OPEN_END }] : [])];
  return { kind: "step", step: { kind: "end", cutAt }, lost };
}

/** `silent`: the brokers that did not respond. `continued`: the holes that one of the brokers has records after. */
async function readHoles(
  inputs: RepairInputs,
  holes: readonly OffsetRange[],
  brokers: readonly number[],
): Promise<{ fills: (readonly Buffer[])[]; silent: number[]; continued: Set<OffsetRange> }> {
  const fills: (readonly Buffer[])[] = [];
  const silent: number[] = [];
  const continued = new Set<OffsetRange>();
  let room = STEP_BYTES;
  for (const hole of holes) {
    // Retention has deleted it meanwhile.
    if (hole.to <= inputs.replica.startOffset) continued.add(hole);
    for (const broker of brokers) {
      if (room <= 0 || silent.includes(broker) || hole.to <= inputs.replica.startOffset) continue;
      const link = inputs.linkTo(broker);
      const content = link && (await readHole(link, inputs.replica, hole, room));
      if (content === undefined) silent.push(broker);
      else if (content.batches.length > 0) {
        fills.push(content.batches);
        room -= content.batches.reduce((sum, batch) => sum + batch.length, 0);
        break;
      } else if (content.continues) continued.add(hole);
    }
  }
  return { fills, silent, continued };
}
