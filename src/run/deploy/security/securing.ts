import { splitList } from "../../../kafka/config/listeners.ts";
import { formatAddress, formatHost } from "../../../lib/network/address.ts";
import { OperationalError } from "../../../lib/error.ts";
import { decodeProperties } from "../../../lib/java/properties.ts";
import {
  SECURING_STAGES,
  type ClusterSpec,
  type PlaintextListener,
  type Securing,
  type SecuringStage,
  type Service,
} from "../cluster-file/spec.ts";
import { formerAddresses } from "../identity/addresses.ts";
import { hasAnyData } from "../identity/stored-data.ts";
import { securityDirectory, SERVICES, settingsPath } from "../layout.ts";
import { hasReached } from "../node-files/securing.ts";
import { isStarted, servicesOn, unitOf, type ServerFacts, type Visit } from "../survey/facts.ts";

/** Works out from the servers' files how far a cluster has got that is secured while it runs. */

export function runs(facts: ServerFacts): boolean {
  return servicesOn(facts).some((service) => isStarted(unitOf(facts, service)));
}

/** A server that neither runs nor has data may be a clone, whose files say nothing about this cluster. */
export function belongs(facts: ServerFacts | undefined): facts is ServerFacts {
  return facts !== undefined && (runs(facts) || hasAnyData(facts));
}

export function hasBrokerFile(spec: ClusterSpec, facts: ServerFacts): boolean {
  return belongs(facts) && facts.files.has(settingsPath(spec, "kafka"));
}

/** A damaged file has no values. Preflight reports it. */
export function valuesIn({ files }: ServerFacts, path: string): (key: string) => string | undefined {
  try {
    const properties = decodeProperties(files.get(path) ?? Buffer.alloc(0), path);
    return (key) => properties.get(key)?.value.trim();
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    return () => undefined;
  }
}

function stageOf(spec: ClusterSpec, facts: ServerFacts, service: Service): SecuringStage {
  const value = valuesIn(facts, settingsPath(spec, service));
  const trustStore = value(service === "kafka" ? "ssl.truststore.location" : "ssl.trustStore.location");
  if (trustStore?.startsWith(securityDirectory(spec, service)) !== true) return "plain";
  if (service === "kafka") {
    if (value("listeners")?.startsWith("PLAINTEXT:") !== true) return "closed";
    if (value("zookeeper.set.acl") === "true") return "protected";
    return value("zookeeper.ssl.client.enable") === "true" ? "moved" : "listening";
  }
  // A former member keeps its file.
  if (!facts.units.zookeeper.isLoaded) return "plain";
  if (value("clientPort") === undefined) return "closed";
  if (value("sslQuorum") !== "true") return "listening";
  return value("portUnification") === "true" ? "moved" : "protected";
}

/**
 * The furthest stage that any service has reached. Undefined for a cluster that gets TLS on ports.kafka: a new one, one
 * that is stopped when security is turned on, and one that has begun in either way. Empty servers continue the saved state.
 */
export function securingOf(spec: ClusterSpec, servers: readonly Visit[]): Securing | undefined {
  const known = servers.map(({ facts }) => facts).filter(belongs);
  const areAllEmpty = !known.some((facts) => hasBrokerFile(spec, facts));
  const progress = (areAllEmpty ? savedProgress(spec) : undefined) ?? progressOn(spec, known);
  if (progress === undefined) return undefined;
  const { stage, securePorts } = progress;
  const { kafka: plaintextPort, secure } = spec.ports;
  const isRenamed = stage === "closed" && securePorts.includes(plaintextPort);
  const listeners = servers.flatMap((visit) => {
    const listener = belongs(visit.facts) ? plaintextListener(spec, visit.facts) : undefined;
    return listener === undefined ? [] : [[visit.place.address, atPresentAddress(listener, visit)] as const];
  });
  return {
    stage,
    plaintextPort,
    securePort: secure ?? (isRenamed ? plaintextPort : plaintextPort + 1),
    plaintextListeners: new Map([...savedListeners(spec), ...listeners]),
  };
}

interface Progress {
  readonly stage: SecuringStage;
  readonly securePorts: readonly number[];
}

function progressOn(spec: ClusterSpec, servers: readonly ServerFacts[]): Progress | undefined {
  const stages = servers.flatMap((facts) => SERVICES.map((service) => stageOf(spec, facts, service)));
  const stage = SECURING_STAGES.findLast((one) => stages.includes(one)) ?? "plain";
  const securePorts = servers.flatMap(({ setup }) => setup.ports.secure ?? []);
  if (stage === "plain" && !servers.some(runs)) return undefined;
  if (stage === "closed" && securePorts.length === 0) return undefined;
  return { stage, securePorts };
}

function savedProgress({ saved }: ClusterSpec): Progress | undefined {
  if (saved?.securedLater === undefined) return undefined;
  const { plaintextPort, securePort } = saved.securedLater;
  return { stage: plaintextPort === undefined ? "closed" : "protected", securePorts: [securePort] };
}

function savedListeners({ saved, ports }: ClusterSpec): (readonly [string, PlaintextListener])[] {
  if (saved?.securedLater?.plaintextPort !== ports.kafka) return [];
  return saved.hosts.flatMap(({ address, plaintextListener: listener }) =>
    listener ? [[address, listener] as const] : [],
  );
}

function plaintextListener(spec: ClusterSpec, facts: ServerFacts): PlaintextListener | undefined {
  const value = valuesIn(facts, settingsPath(spec, "kafka"));
  const entry = (key: string): string | undefined =>
    splitList(value(key) ?? "").find((one) => /^PLAINTEXT:/i.test(one));
  const [bound, host] = [entry("listeners"), value("advertised.host.name")];
  if (bound === undefined || facts.setup.ports.kafka !== spec.ports.kafka) return undefined;
  const named =
    host && `PLAINTEXT://${formatAddress({ host, port: Number(value("advertised.port") ?? spec.ports.kafka) })}`;
  return { bound, advertised: entry("advertised.listeners") ?? (named || bound) };
}

function atPresentAddress(listener: PlaintextListener, visit: Visit): PlaintextListener {
  const { movedFrom } = formerAddresses(visit);
  if (movedFrom === undefined) return listener;
  const moved = (entry: string): string =>
    entry.replace(`//${formatHost(movedFrom)}:`, `//${formatHost(visit.place.address)}:`);
  return { bound: moved(listener.bound), advertised: moved(listener.advertised) };
}

/** The deployer goes on in plaintext until every broker has the secure listener. */
export function atStage(spec: ClusterSpec, securing: Securing | undefined): ClusterSpec {
  if (securing === undefined) return spec;
  const kafka = hasReached(securing, "moved") ? securing.securePort : securing.plaintextPort;
  return { ...spec, securing, ports: { ...spec.ports, kafka } };
}

export function usesTls({ security, securing }: ClusterSpec): boolean {
  return security && (securing === undefined || hasReached(securing, "moved"));
}

/** The settings of a plain cluster's own security, which the stages would take away while its clients rely on them. */
export function ownSecurity(spec: ClusterSpec, facts: ServerFacts): string[] {
  if (facts.setup.isSecured) return [];
  const [broker, member] = [
    valuesIn(facts, settingsPath(spec, "kafka")),
    valuesIn(facts, settingsPath(spec, "zookeeper")),
  ];
  const isOn = (value: string | undefined): boolean => !["", "false", "0"].includes(value ?? "");
  const brokerKeys = ["authorizer.class.name", "zookeeper.set.acl", "zookeeper.ssl.client.enable"];
  const memberKeys = facts.units.zookeeper.isLoaded ? ["sslQuorum", "secureClientPort", "client.portUnification"] : [];
  return [
    ...(splitList(broker("listeners") ?? "").some((entry) => !/^PLAINTEXT:/i.test(entry)) ? ["listeners"] : []),
    ...brokerKeys.filter((key) => isOn(broker(key))),
    ...memberKeys.filter((key) => isOn(member(key))),
  ];
}
