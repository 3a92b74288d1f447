import type { Link } from "../client/peer-link.ts";
import { OPEN_END, type Damage, type OffsetRange } from "../log/recovery/damage-file.ts";
import type { LogRepair } from "../log/recovery/repair-log.ts";
import type { Leadership } from "./partition.ts";
import { readEpochEnd, readHole, readLogEnd, type DamagedReplica, type LogEnd } from "./repair-source.ts";

/** About the most that one step of a repair holds in memory. */
const STEP_BYTES = 16 * 1024 * 1024;

export interface RepairInputs {
  readonly localId: number;
  readonly replica: DamagedReplica;
  readonly damage: Damage;
  /** The log has no batch left. */
  readonly isEmpty: boolean;
  /** False once handing over has failed, because the other replica is damaged too. */
  readonly mayHandOver: boolean;
  readonly assignment: Leadership;
  /** Undefined if the broker is not live. */
  linkTo(broker: number): Link | undefined;
  /** Whether an operator has chosen to go on without the replicas that do not respond. */
  acceptsLoss(): Promise<boolean>;
}

export type RepairPlan =
  /** `lost`: the offsets that the partition loses by this step. */
  | { readonly kind: "step"; readonly step: LogRepair; readonly lost: readonly OffsetRange[] }
  /** Add the broker to the ISR, so that the controller can elect it. */
  | { readonly kind: "handOver"; readonly to: number; readonly lost: readonly OffsetRange[] }
  | { readonly kind: "wait"; readonly for: "controller" | "leader" }
  | { readonly kind: "wait"; readonly for: "replicas"; readonly brokers: readonly number[] };

/** Asks the other replicas for the records that a damaged one has lost, and decides on its next step. */
export function planRepair(inputs: RepairInputs): Promise<RepairPlan> {
  const { isr } = inputs.assignment;
  if (!isr.includes(inputs.localId)) return fromLeader(inputs);
  if (isr.length > 1) return Promise.resolve({ kind: "wait", for: "controller" });
  return asLastInSync(inputs);
}

/** The leader has every committed record, so its word is final. Normal replication restores the end of the log. */
async function fromLeader(inputs: RepairInputs): Promise<RepairPlan> {
  const { localId, replica, damage, assignment } = inputs;
  const link = inputs.linkTo(assignment.leader);
  const { leaderEpoch } = assignment;
  const request = { replicaId: localId, currentLeaderEpoch: leaderEpoch, leaderEpoch };
  const isLeading = async (): Promise<boolean> => (link && (await readEpochEnd(link, replica, request))) !== undefined;
  const wait = { kind: "wait", for: "leader" } as const;
  if (!(await isLeading())) return wait;
  const holes = damage.holes.filter((hole) => hole.to !== OPEN_END);
  const { fills, silent, continued } = await readHoles(inputs, holes, [assignment.leader]);
  if (fills.length > 0) return { kind: "step", step: { kind: "fill", fills }, lost: [] };
  if (silent.length > 0 || !(await isLeading())) return wait;
  const cutAt = holes.find((hole) => !continued.has(hole))?.from ?? OPEN_END;
  return { kind: "step", step: { kind: "end", cutAt, shared: [...continued] }, lost: [] };
}

/**
 * The other replicas were in sync until they left, perhaps only moments ago. So a record is lost only once each of them
 * has said that it does not have it.
 */
async function asLastInSync(inputs: RepairInputs): Promise<RepairPlan> {
  const { localId, damage, assignment, isEmpty } = inputs;
  const { knownOffset, epochs } = damage;
  const others = assignment.replicas.filter((broker) => broker !== localId);
  const acceptsLoss = await inputs.acceptsLoss();
  const ends = damage.holes.at(-1)?.to === OPEN_END ? await readLogEnds(inputs, others) : undefined;
  const unranked = ends === undefined ? [] : others.filter((broker) => !ends.some((end) => end.broker === broker));
  // The end of the log can come only from the most complete replica, which is unknown while one does not respond.
  const holes = unranked.length > 0 && !acceptsLoss ? damage.holes.slice(0, -1) : damage.holes;
  const best = holes === damage.holes && inputs.mayHandOver ? ends?.[0] : undefined;
  if (isEmpty && best !== undefined && best.offset > 0) return handOver(inputs, best);
  const found = await readHoles(inputs, holes, ends?.map(({ broker }) => broker) ?? others, unranked);
  const { fills, silent, continued } = found;
  if (fills.length > 0) return { kind: "step", step: { kind: "fill", fills }, lost: [] };
  if (silent.length > 0 && !acceptsLoss) return { kind: "wait", for: "replicas", brokers: silent };
  // This log is an old copy, whose last records were replaced by a later leader's.
  if (best !== undefined && best.epoch > (epochs.at(-1)?.epoch ?? -1)) return handOver(inputs, best);
  // Records that were neither flushed nor known to be committed, and that reached no other replica, are a write that a
  // power loss has stored out of order. Their producers will send them again, so nothing may remain after them.
  const torn =
    others.length > 0 && silent.length === 0
      ? holes.find((hole) => hole.from >= knownOffset && !continued.has(hole))
      : undefined;
  const cutAt = torn?.from ?? OPEN_END;
  const isUnproven = damage.isUnproven === true || (isEmpty && knownOffset === 0 && epochs.length === 0);
  const gone = holes.filter((hole) => hole.from < cutAt && hole.to > found.startOffset);
  const isIntact = isUnproven && silent.length === 0 && holes.length === 1;
  const lost = isIntact ? [] : [...gone, ...(torn ? [{ from: cutAt, to: OPEN_END }] : [])];
  const lastInSync = { leaderEpoch: assignment.leaderEpoch, isEndLost: !isIntact && gone.at(-1)?.to === OPEN_END };
  return { kind: "step", step: { kind: "end", cutAt, lastInSync, shared: [...continued] }, lost };
}

type BrokerLogEnd = LogEnd & { readonly broker: number };

/**
 * Of the brokers that respond, the most complete first. As in Raft, the log with the latest epoch, and of those the
 * longest, has every committed record that any other has.
 */
async function readLogEnds(inputs: RepairInputs, brokers: readonly number[]): Promise<BrokerLogEnd[]> {
  const ends: BrokerLogEnd[] = [];
  for (const broker of brokers) {
    const link = inputs.linkTo(broker);
    const end = link && (await readLogEnd(link, inputs.replica));
    if (end !== undefined) ends.push({ broker, ...end });
  }
  return ends.toSorted((a, b) => b.epoch - a.epoch || b.offset - a.offset);
}

function handOver({ localId, damage, assignment }: RepairInputs, { broker, offset }: BrokerLogEnd): RepairPlan {
  if (assignment.leader !== localId) return { kind: "wait", for: "controller" };
  const lost = offset < damage.knownOffset ? [{ from: offset, to: damage.knownOffset }] : [];
  return { kind: "handOver", to: broker, lost };
}

interface HoleContents {
  readonly fills: (readonly Buffer[])[];
  /** The brokers that did not respond. */
  readonly silent: number[];
  /** The holes that one of the brokers has records after. */
  readonly continued: Set<OffsetRange>;
  /** The highest log start offset. The records below were deleted, not lost. */
  startOffset: number;
}

async function readHoles(
  inputs: RepairInputs,
  holes: readonly OffsetRange[],
  brokers: readonly number[],
  silent: readonly number[] = [],
): Promise<HoleContents> {
  const { startOffset } = inputs.replica;
  const found: HoleContents = { fills: [], silent: [...silent], continued: new Set(), startOffset };
  let room = STEP_BYTES;
  for (const hole of holes) {
    // Retention has deleted it meanwhile.
    if (hole.to <= startOffset) found.continued.add(hole);
    for (const broker of brokers) {
      if (room <= 0 || found.silent.includes(broker) || hole.to <= startOffset) continue;
      const link = inputs.linkTo(broker);
      const content = link && (await readHole(link, inputs.replica, hole, room));
      found.startOffset = Math.max(found.startOffset, content?.startOffset ?? 0);
      if (content === undefined) found.silent.push(broker);
      else if (content.batches.length > 0) {
        found.fills.push(content.batches);
        room -= content.batches.reduce((sum, batch) => sum + batch.length, 0);
        break;
      } else if (content.continues) found.continued.add(hole);
    }
  }
  return found;
}
