import type { Properties } from "../../../lib/java/properties.ts";
import { counted } from "../../../lib/text/wording.ts";
import { furtherSettings, PORT_SETTINGS } from "../node-files/further-brokers.ts";
import { internalPort } from "../node-files/securing.ts";
import { brokerSettings, listenersOf } from "../node-files/settings.ts";
import { brokerHosts, brokerServices, numberOf, portOf, rackOf } from "./brokers.ts";
import { hasTwoRoomReplicas, hasTwoRooms, TWO_ROOM_REPLICAS } from "./racks.ts";
import type { YamlSource } from "../../../lib/config/yaml-source.ts";
import { membersOf, type ClusterSpec, type HostSpec } from "./spec.ts";

/** Adds the problems of a file in which a host has several brokers. Its settings must be valid. */
export function checkSharedHosts(spec: ClusterSpec, source: YamlSource): void {
  const first = spec.nodes.findIndex(({ brokers }) => brokers > 1);
  if (first < 0) return;
  const settingsOf = (node: HostSpec): Properties => brokerSettings(spec, node, membersOf(spec));
  const racks = new Set(brokerHosts(spec).map((node) => rackOf(spec, node))).size;
  const [excess] = brokerHosts(spec)
    .flatMap((node) => [...settingsOf(node).values()])
    .filter(({ key, value }) => key.endsWith(".replication.factor") && Number(value) > racks);
  if (excess !== undefined && !hasTwoRoomReplicas(spec))
    source.addProblem(
      ["hosts", first, "brokers"],
      `only racks keep a partition's replicas off one host, and ${excess.key} is ${excess.value} with ` +
        `${counted(racks, "rack")}: give the hosts at least ${excess.value} different racks, or remove their racks` +
        (hasTwoRooms(spec.nodes) ? `, or set replicas: ${TWO_ROOM_REPLICAS} for two in each rack` : ""),
    );
  for (const [index, node] of spec.nodes.entries()) {
    const problem = node.brokers > 1 ? portProblem(spec, node, settingsOf(node)) : undefined;
    if (problem !== undefined) source.addProblem(["hosts", index, "brokers"], problem);
  }
}

function portProblem(spec: ClusterSpec, node: HostSpec, first: Properties): string | undefined {
  const provided = PORT_SETTINGS.find((key) => first.get(key)?.value.includes("${"));
  if (provided !== undefined) return `the further brokers' ports follow from ${provided}: write its value out`;
  const { kafka, secure, metrics, controller: _, internal: __, ...fixed } = spec.ports;
  const taken = new Map(Object.entries(fixed).map(([name, port]) => [port, `ports.${name}`]));
  const jmx = spec.engine === "apache" ? spec.environment.kafka.get("JMX_PORT") : undefined;
  const bound = [
    ...listenersOf(first).map(({ port }) => port),
    secure ?? (spec.security ? kafka + 1 : undefined),
    first.get("odradek.metrics.port")?.value ?? metrics,
    internalPort(spec),
    jmx,
  ].flatMap((port) => (port === undefined ? [] : Number(port)));
  for (const service of brokerServices(node)) {
    const name = `broker ${numberOf(service)} of this host`;
    const advertised = listenersOf(furtherSettings(spec, node, service, first), "advertised.listeners");
    const ports = [...new Set(bound)].map((port) => portOf(port, service));
    if ([...ports, ...advertised.map(({ port }) => port)].some((port) => port > 65_535))
      return `${name} would need a port above 65535: choose lower ports`;
    const clash = ports.find((port) => taken.has(port));
    if (clash !== undefined && service !== "kafka")
      return `${name} would need port ${clash}, which is taken by ${taken.get(clash)}: change one of them under ports`;
    for (const port of ports) taken.set(port, name);
  }
  return undefined;
}
