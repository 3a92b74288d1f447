import { must } from "../../lib/assert.ts";
import { errorCode } from "../../lib/error.ts";
import { decodeJson, encodeJson, type Json, type ZnodeObject } from "./json.ts";
import { decodePartitionSet, encodePartitionSet, type PartitionSet } from "./partition-set.ts";
import { paths } from "./paths.ts";
import { readBrokersWith, type Incarnation, type ProbedBroker } from "./probes.ts";
import { create, expectCode, getData, remove, sendAll, sendOne, setData, ZkCode, type Step } from "./requests.ts";

/** The ephemeral znodes in which brokers report what they observe (docs/internals/failover.md). */

const DISK_STATES = ["ok", "slow", "stalled", "full"] as const;

export type DiskState = (typeof DISK_STATES)[number];

export interface Observations {
  readonly disk: DiskState;
  /** The brokers that have stopped answering this one. */
  readonly unreachable: readonly Incarnation[];
  /** While any link is cut: the brokers that answer this one steadily. Undefined from a broker that sends no pings. */
  readonly reaches?: readonly Incarnation[] | undefined;
  readonly isDemoted: boolean;
  /** The replicas that are in a full log directory. */
  readonly full: PartitionSet;
  /** The partitions that this broker should go on leading in spite of its fault. */
  readonly keeps: PartitionSet;
}

export interface HealthReport extends Incarnation, Observations {}

const healthPath = ({ id, epoch }: Incarnation): string => paths.health(id, epoch);

export function encodeObservations({ disk, unreachable, reaches, isDemoted, full, keeps }: Observations): Buffer {
  return encodeJson({
    version: 1,
    disk,
    unreachable: unreachable.map(encodePeer),
    ...(reaches !== undefined && { reaches: reaches.map(encodePeer) }),
    isDemoted,
    full: encodePartitionSet(full),
    keeps: encodePartitionSet(keeps),
  });
}

export function decodeObservations(path: string, data: Buffer | null): Observations {
  const json = decodeJson(path, data);
  const disk = DISK_STATES.find((state) => state === json.text("disk")) ?? "ok";
  return {
    disk,
    unreachable: json.objects("unreachable").map(decodePeer),
    reaches: json.has("reaches") ? json.objects("reaches").map(decodePeer) : undefined,
    isDemoted: json.value["isDemoted"] === true,
    full: decodePartitionSet(json, "full"),
    keeps: decodePartitionSet(json, "keeps"),
  };
}

function encodePeer({ id, epoch }: Incarnation): Json {
  return { id, epoch: String(epoch) };
}

function decodePeer(peer: ZnodeObject): Incarnation {
  return { id: peer.int("id"), epoch: Number(peer.text("epoch")) };
}

export function* writeHealthReport(broker: Incarnation, data: Buffer): Step<void> {
  const change = setData(healthPath(broker), data);
  if (expectCode(change, yield* sendOne(change), ZkCode.NO_NODE).code === ZkCode.OK) return;
  const first = create(healthPath(broker), data, "ephemeral");
  expectCode(first, yield* sendOne(first), ZkCode.NODE_EXISTS);
}

export function* removeHealthReport(broker: Incarnation): Step<void> {
  const request = remove(healthPath(broker));
  expectCode(request, yield* sendOne(request), ZkCode.NO_NODE);
}

/** Reads and watches the reports of the registered brokers, and their registrations. Omits an unreadable report. */
export function* readHealthReports(): Step<(ProbedBroker & HealthReport)[]> {
  const brokers = yield* readBrokersWith("health");
  const replies = yield* sendAll(brokers.map((broker) => getData(healthPath(broker), true)));
  return brokers.flatMap((broker, index) => {
    try {
      return [{ ...broker, ...decodeObservations(healthPath(broker), must(replies[index], "reply").data) }];
    } catch (error) {
      if (errorCode(error) === "ERR_ZNODE") return [];
      throw error;
    }
  });
}
