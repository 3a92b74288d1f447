import type { X509Certificate } from "node:crypto";
import { certificateFacts, type CertificateFacts } from "../../../host/tls/expiry.ts";
import { namesIssuer, parseCertificates } from "../../../host/tls/trust.ts";
import { splitList } from "../../../kafka/config/listeners.ts";
import { INTERNAL_LISTENER, SECURE_LISTENER } from "../../node/security/settings.ts";
import { listenerNames } from "../cluster-file/brokers.ts";
import type { ClusterSpec, InternalListener } from "../cluster-file/spec.ts";
import { listenerPaths, settingsPath } from "../layout.ts";
import { internalPort } from "../node-files/securing.ts";
import { certificatesIn } from "../security/certificates.ts";
import { hasBrokerFile, valuesIn } from "../security/securing.ts";
import type { ServerFacts, Visit } from "../survey/facts.ts";

/** What the servers' files show of their listeners. */

/** The brokers that use the generated certificate on the clients' listener, or will in this run. */
function brokersIn(spec: ClusterSpec, servers: readonly Visit[]): ServerFacts[] {
  return servers
    .flatMap(({ facts }) => facts ?? [])
    .filter((facts) => hasBrokerFile(spec, facts) && (facts.setup.isSecured || spec.securing !== undefined));
}

/** At the furthest stage that any broker has reached. A new cluster has nothing to move. */
export function internalOf(spec: ClusterSpec, servers: readonly Visit[]): InternalListener | undefined {
  const brokers = brokersIn(spec, servers);
  const [found] = brokers.flatMap(({ setup }) => setup.ports.internal ?? []);
  const port = found === undefined ? internalPort({ ...spec, internal: undefined }) : (spec.ports.internal ?? found);
  if (port === undefined) return undefined;
  if (brokers.length === 0) return { stage: "used", port };
  const usesIt = (facts: ServerFacts): boolean =>
    valuesIn(facts, settingsPath(spec, "kafka"))("inter.broker.listener.name") === INTERNAL_LISTENER;
  if (brokers.some(usesIt)) return { stage: "used", port };
  const isWanted = spec.nodes.some(({ certificate }) => certificate !== undefined);
  return found !== undefined && isWanted ? { stage: "opened", port } : undefined;
}

/** The ports of a secured broker's listeners, by their names in lower case. */
export function listenersOn(spec: ClusterSpec, facts: ServerFacts): Map<string, number> {
  const entries = facts.setup.isSecured
    ? splitList(valuesIn(facts, settingsPath(spec, "kafka"))("listeners") ?? "")
    : [];
  return new Map(entries.map((entry) => [entry.replace(/:.*/, "").toLowerCase(), Number(/\d+$/.exec(entry)?.[0])]));
}

/** The root of a chain of your own. A generated certificate is stored without its authority, and so has none. */
export function rootIn(pem: Buffer | string | undefined): string | undefined {
  const last = chainIn(pem).at(-1);
  return last !== undefined && namesIssuer(last, last) ? last.toString() : undefined;
}

function chainIn(pem: Buffer | string | undefined): readonly X509Certificate[] {
  return parseCertificates(certificatesIn(pem));
}

/** The key and the chain of your own with which a server's listener runs, if it has any. */
export function ownFileOn(spec: ClusterSpec, facts: ServerFacts | undefined, name: string): Buffer | undefined {
  const file = facts?.files.get(listenerPaths(spec, "kafka", name).identity);
  return facts && listenersOn(spec, facts).has(name.toLowerCase()) && rootIn(file) !== undefined ? file : undefined;
}

/** What a listener's clients trust today, with undefined for the generated authority. Empty for a new listener. */
export function servedRoots(spec: ClusterSpec, servers: readonly Visit[], name: string): Set<string | undefined> {
  const serving = brokersIn(spec, servers).filter(
    (one) => name === SECURE_LISTENER || listenersOn(spec, one).has(name),
  );
  return new Set(serving.map((facts) => rootIn(ownFileOn(spec, facts, name))));
}

export function listenerText(name: string): string {
  return name === SECURE_LISTENER ? "the clients' listener" : `the listener ${name}`;
}

/** The deployer connects to the internal listener, so it meets none of these. */
export function ownCertificatesOn(spec: ClusterSpec, servers: readonly Visit[], nowMs: number): CertificateFacts[] {
  return servers.flatMap(({ facts }) =>
    [SECURE_LISTENER, ...listenerNames(spec)].flatMap((name) =>
      certificateFacts(listenerText(name), chainIn(ownFileOn(spec, facts, name)), nowMs),
    ),
  );
}
