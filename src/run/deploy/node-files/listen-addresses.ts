import { mergeProperties, type Properties } from "../../../lib/java/properties.ts";
import { PROMETHEUS_PROVIDER } from "../../../zookeeper/config/member-keys.ts";
import { derivedSettings } from "../../node/config/settings.ts";
import { OWN_ADDRESS } from "../cluster-file/own-address.ts";
import type { ClusterSpec, HostSpec } from "../cluster-file/spec.ts";

/**
 * Limits the ports that would listen on all addresses to the host's own and loopback. An address from the cluster file
 * wins. A port that an adopted server already had stays as it was, because its clients may use any address.
 */

export function brokerOnOwnAddress(spec: ClusterSpec, node: HostSpec, settings: Properties): Properties {
  if (node.adopted?.kafka?.original.settings.has("odradek.metrics.port") === true) return settings;
  return withAddresses(spec, node, settings, ["odradek.metrics.host"], "odradek.metrics.loopback");
}

export function memberOnOwnAddress(spec: ClusterSpec, node: HostSpec, given: Properties): Properties {
  const settings = withLocalAdminServer(spec, node, given);
  const original = node.adopted?.zookeeper?.original.settings;
  const had = original === undefined ? [] : ["clientPortAddress", ...addressKeys((key) => original.get(key))];
  // With security: true, the secure port takes the place of the adopted client port.
  if (original !== undefined && spec.security && original.get("clientPortAddress") !== OWN_ADDRESS)
    had.push("secureClientPortAddress");
  const keys = addressKeys((key) => settings.get(key)?.value).filter((key) => !had.includes(key));
  return withAddresses(spec, node, settings, keys, "odradek.listenOnLoopback");
}

/** The AdminServer shows session ids without a login, so a secure member serves it only on loopback, also if adopted. */
function withLocalAdminServer({ file, security }: ClusterSpec, { line }: HostSpec, settings: Properties): Properties {
  const key = "admin.serverAddress";
  const open = addressKeys((name) => settings.get(name)?.value);
  const isSecure = security || open.includes("secureClientPortAddress");
  if (!isSecure || !open.includes(key) || settings.has(key)) return settings;
  return mergeProperties(settings, derivedSettings({ origin: file, line }, { [key]: "127.0.0.1" }));
}

/** The keys that give the addresses of a member's open ports, apart from those for other members. */
function addressKeys(valueOf: (key: string) => string | undefined): string[] {
  const isOpen = {
    clientPortAddress: valueOf("clientPort") !== undefined,
    secureClientPortAddress: valueOf("secureClientPort") !== undefined,
    "admin.serverAddress": valueOf("admin.enableServer")?.trim().toLowerCase() === "true",
    "metricsProvider.httpHost": valueOf("metricsProvider.className")?.trim() === PROMETHEUS_PROVIDER,
  };
  return Object.entries(isOpen).flatMap(([key, opens]) => (opens ? key : []));
}

/** Apache's servers read the same addresses, but bind only one for each port. */
function withAddresses(
  { file, engine }: ClusterSpec,
  { address, line }: HostSpec,
  settings: Properties,
  keys: readonly string[],
  loopbackKey: string,
): Properties {
  const unset = keys.filter((key) => !settings.has(key));
  if (unset.length === 0) return settings;
  const values = {
    ...Object.fromEntries(unset.map((key) => [key, address])),
    [loopbackKey]: engine === "odradek" && !settings.has(loopbackKey) ? "true" : undefined,
  };
  return mergeProperties(settings, derivedSettings({ origin: file, line }, values));
}
