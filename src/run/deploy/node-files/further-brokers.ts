import { mergeProperties, type Properties } from "../../../lib/java/properties.ts";
import { derivedSettings } from "../../node/config/settings.ts";
import { brokerAt, isFurther, portOf } from "../cluster-file/brokers.ts";
import type { BrokerService, ClusterSpec, HostSpec } from "../cluster-file/spec.ts";
import { dataDirectories, securityDirectory } from "../layout.ts";
import { variablesOf } from "./units.ts";

/** What tells the brokers of one host apart. */

export const PORT_SETTINGS = ["listeners", "advertised.listeners", "advertised.port", "odradek.metrics.port"];

function withPortsOf(service: BrokerService, list: string): string {
  return list.replace(/(?<=^\s*|:)\d+(?=\s*(?:,|$))/g, (port) => String(portOf(Number(port), service)));
}

/** Derived from the finished settings of the host's first broker, so that every stage of a change applies to all. */
export function furtherSettings(
  spec: ClusterSpec,
  node: HostSpec,
  service: BrokerService,
  first: Properties,
): Properties {
  if (!isFurther(service)) return first;
  const [theirs, own] = [securityDirectory(spec, "kafka"), securityDirectory(spec, service)];
  const moved = [...first.values()].map((property) => {
    const { key, value } = property;
    const changed = PORT_SETTINGS.includes(key) ? withPortsOf(service, value) : value;
    return [key, { ...property, value: changed.replaceAll(`${theirs}/`, `${own}/`) }] as const;
  });
  const values = {
    "broker.id": brokerAt(node, service).id,
    // Otherwise the ids above 1000 are reserved.
    "broker.id.generation.enable": "false",
    "log.dirs": dataDirectories(spec, service).join(","),
  };
  return mergeProperties(new Map(moved), derivedSettings({ origin: spec.file, line: node.line }, values));
}

export function brokerEnvironment(spec: ClusterSpec, node: HostSpec, service: BrokerService): Map<string, string> {
  const environment = variablesOf(spec, node, service);
  const jmxPort = environment.get("JMX_PORT");
  if (jmxPort !== undefined && isFurther(service)) environment.set("JMX_PORT", withPortsOf(service, jmxPort));
  if (node.brokerMemory !== undefined) environment.set("ODRADEK_MEMORY", node.brokerMemory);
  return environment;
}
