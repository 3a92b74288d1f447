import { must } from "../../lib/assert.ts";
import { decodeBrokerRegistration } from "./broker.ts";
import { decodeJson, encodeJson } from "./json.ts";
import { paths } from "./paths.ts";
import { getData, sendAfterSync, ZkCode, type Step } from "./requests.ts";

/** The first registration of a broker's data. A copy of the data has the same one. */
export interface FirstStart {
  /** The broker epoch, which orders it among the first starts of other data. */
  readonly epoch: number;
  /** False if the data came from a program that does not record this. */
  readonly wasEmpty: boolean;
}

/** The server that last started with a broker's id. */
export interface Holder extends FirstStart {
  /** That of its advertised inter-broker listener, in lower case. */
  readonly host: string;
}

/** The server that has last led or taken records with a broker's id. One that has done neither leaves this as it is. */
export interface ServingHolder extends Holder {
  /** The machine's own name, in lower case. A replacement by hand often takes over the advertised host. */
  readonly machine: string;
  /** Those of all its listeners, any of which deploy's order may name. */
  readonly hosts: readonly string[];
}

/** Whether `other` began with empty disks when the data of `own` already had the id. */
export function beganEmptyAfter(other: FirstStart, own: FirstStart): boolean {
  return other.wasEmpty && other.epoch > own.epoch;
}

export function encodeHolder({ host, epoch, wasEmpty }: Holder): Buffer {
  return encodeJson({ version: 1, host, epoch, wasEmpty });
}

/** Undefined unless the znode describes the broker that is registered now. Throws ERR_ZNODE. */
export function* readRegisteredHolder(brokerId: number): Step<Holder | undefined> {
  const path = paths.holder(brokerId);
  const replies = yield* sendAfterSync([getData(path), getData(paths.broker(brokerId))]);
  if (replies.some(({ code }) => code !== ZkCode.OK)) return undefined;
  const json = decodeJson(path, must(replies[0], path).data);
  const host = json.text("host");
  const { endpoints } = decodeBrokerRegistration(brokerId, must(replies[1], "registration").data);
  if (!endpoints.some((endpoint) => endpoint.host.toLowerCase() === host)) return undefined;
  return { host, epoch: json.positiveLong("epoch"), wasEmpty: json.value["wasEmpty"] === true };
}

export function encodeServingHolder({ host, machine, hosts, epoch, wasEmpty }: ServingHolder): Buffer {
  return encodeJson({ version: 1, host, machine, hosts, epoch, wasEmpty });
}

/** Throws ERR_ZNODE. */
export function* readServingHolder(brokerId: number): Step<ServingHolder | undefined> {
  const path = paths.served(brokerId);
  const [reply] = yield* sendAfterSync([getData(path)]);
  if (reply?.code !== ZkCode.OK) return undefined;
  const json = decodeJson(path, reply.data);
  return {
    host: json.text("host"),
    machine: json.text("machine"),
    hosts: json.texts("hosts"),
    epoch: json.positiveLong("epoch"),
    wasEmpty: json.value["wasEmpty"] === true,
  };
}
