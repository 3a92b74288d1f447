import { errorCode, OperationalError } from "../../lib/error.ts";
import { formatEndpoint, type Endpoint } from "../protocol/endpoint.ts";
import { badZnode, decodeJson, encodeJson, type ZnodeObject } from "./json.ts";
import { paths } from "./paths.ts";

/** A security protocol's id on the wire is its index in this list. */
export const securityProtocols = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"] as const;

export interface VersionRange {
  readonly min: number;
  readonly max: number;
}

/** A broker's registration in /brokers/ids/N. The broker epoch is not in the data: it is the znode's czxid. */
export interface BrokerRegistration {
  readonly id: number;
  readonly endpoints: readonly Endpoint[];
  readonly rack: string | null;
  readonly jmxPort: number;
  /** Supported feature versions (KIP-584); no feature exists in 2.7.1. */
  readonly features: ReadonlyMap<string, VersionRange>;
  /** Odradek's own; see deletion-orders.ts. Apache Kafka ignores it. */
  readonly takesDeletionOrders?: true;
}

const TAKES_ORDERS = "odradek_deletion_orders";
const minVersion = "min_version";
const maxVersion = "max_version";

/** Version 5 of the registration. Source: ZkData.scala, BrokerIdZNode. */
export function encodeBrokerRegistration(broker: BrokerRegistration, timestampMs: number): Buffer {
  const plaintext = broker.endpoints.find((endpoint) => endpoint.securityProtocol === "PLAINTEXT");
  return encodeJson({
    listener_security_protocol_map: Object.fromEntries(
      broker.endpoints.map((endpoint) => [endpoint.listenerName, endpoint.securityProtocol]),
    ),
    endpoints: broker.endpoints.map(formatEndpoint),
    ...(broker.rack === null ? {} : { rack: broker.rack }),
    jmx_port: broker.jmxPort,
    features: encodeFeatures(broker.features, minVersion, maxVersion),
    host: plaintext?.host ?? null,
    timestamp: String(timestampMs),
    port: plaintext?.port ?? -1,
    version: 5,
    ...(broker.takesDeletionOrders && { [TAKES_ORDERS]: true }),
  });
}

/** Decodes versions 1 to 5 and later ones. Throws ERR_ZNODE. */
export function decodeBrokerRegistration(id: number, data: Buffer | null): BrokerRegistration {
  const path = paths.broker(id);
  const json = decodeJson(path, data);
  const version = json.int("version");
  if (version < 1) throw badZnode(path, `unknown registration version ${version}`);
  return {
    id,
    endpoints:
      version === 1
        ? [
            {
              listenerName: "PLAINTEXT",
              host: json.text("host"),
              port: json.int("port"),
              securityProtocol: "PLAINTEXT",
            },
          ]
        : decodeEndpoints(path, json),
    rack: json.has("rack") ? json.text("rack") : null,
    jmxPort: json.has("jmx_port") ? json.int("jmx_port") : -1,
    features: json.has("features") ? decodeFeatures(json.object("features"), minVersion, maxVersion) : new Map(),
    ...(json.value[TAKES_ORDERS] === true && { takesDeletionOrders: true }),
  };
}

/** `data` is the registration of the process that holds the id. */
export function brokerIdInUse(id: number, data: Buffer | null): OperationalError {
  return new OperationalError(
    "ERR_BROKER_ID_IN_USE",
    `broker ${id} is registered by another process at ${addressesOf(id, data)} (${paths.broker(id)}). ` +
      "Stop that process, or give this broker a different broker.id",
  );
}

function addressesOf(id: number, data: Buffer | null): string {
  try {
    return decodeBrokerRegistration(id, data).endpoints.map(formatEndpoint).join(", ");
  } catch (error) {
    if (errorCode(error) !== "ERR_ZNODE") throw error;
    return "an unknown address";
  }
}

function decodeEndpoints(path: string, json: ZnodeObject): Endpoint[] {
  const protocols = json.has("listener_security_protocol_map")
    ? json.object("listener_security_protocol_map")
    : undefined;
  return json.texts("endpoints").map((text) => {
    const match = /^(.*):\/\/\[?([0-9a-zA-Z\-%._:]*)\]?:(-?[0-9]+)$/.exec(text);
    if (match === null) throw badZnode(path, `"${text}" is not an endpoint`);
    const listenerName = (match[1] ?? "").toUpperCase();
    const protocolName = protocols?.text(listenerName) ?? listenerName;
    const securityProtocol = securityProtocols.find((known) => known === protocolName.toUpperCase());
    if (securityProtocol === undefined) throw badZnode(path, `${protocolName} of "${text}" is not a security protocol`);
    return { listenerName, host: match[2] ?? "", port: Number(match[3]), securityProtocol };
  });
}

export function encodeFeatures(
  features: ReadonlyMap<string, VersionRange>,
  min: string,
  max: string,
): Record<string, Record<string, number>> {
  return Object.fromEntries([...features].map(([name, range]) => [name, { [min]: range.min, [max]: range.max }]));
}

export function decodeFeatures(json: ZnodeObject, min: string, max: string): Map<string, VersionRange> {
  return new Map(
    json.keys().map((name) => [name, { min: json.object(name).int(min), max: json.object(name).int(max) }]),
  );
}
