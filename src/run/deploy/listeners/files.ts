import { X509Certificate } from "node:crypto";
import type { KeyAndCertificate } from "../../../host/tls/certificates.ts";
import { formatProperties } from "../../../lib/java/properties.ts";
import { SECURE_LISTENER } from "../../node/security/settings.ts";
import { listenerNames } from "../cluster-file/brokers.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { listenerPaths } from "../layout.ts";
import type { NodeFile } from "../node-files/files.ts";
import { clientPort } from "../node-files/securing.ts";
import { identityIn } from "../security/certificates.ts";
import type { Visit } from "../survey/facts.ts";
import { ownFileOn, rootIn, servedRoots } from "./on-servers.ts";
import type { Wanted } from "./wanted.ts";

/** Decides which certificate each listener has in a stage of a deploy. */

export interface Certifying {
  readonly wanted: Wanted;
  /** As they were surveyed. */
  readonly servers: readonly Visit[];
  /** Whether a listener may get a certificate whose root its clients have not needed so far. */
  readonly switchesAuthority: boolean;
}

function wantedIdentity({ certificates }: Wanted, address: string, name: string): KeyAndCertificate | undefined {
  const own = certificates.get(address)?.get(name);
  return own && { key: own.key, certificate: own.chain.join("") };
}

/** The roots that a listener is to have, and has on no server yet. Undefined stands for the generated authority. */
export function newRoots(spec: ClusterSpec, { wanted, servers }: Certifying, name: string): (string | undefined)[] {
  const served = servedRoots(spec, servers, name);
  const roots = spec.nodes
    .filter(({ brokers }) => brokers > 0)
    .map(({ address }) => wanted.certificates.get(address)?.get(name)?.chain.at(-1)?.toString());
  return served.size === 0
    ? []
    : [...new Set(roots)].filter((root) => ![...served].some((one) => isSameRoot(one, root)));
}

/** A root that was renewed with its key verifies the same certificates. */
function isSameRoot(a: string | undefined, b: string | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  const [one, other] = [new X509Certificate(a), new X509Certificate(b)];
  return one.subject === other.subject && one.publicKey.equals(other.publicKey);
}

/** Whether a host's listener keeps the certificate that it has. */
export function isHeldBack(spec: ClusterSpec, certifying: Certifying, address: string, name: string): boolean {
  const root = rootIn(wantedIdentity(certifying.wanted, address, name)?.certificate);
  return !certifying.switchesAuthority && newRoots(spec, certifying, name).includes(root);
}

/** The files of a server's first broker. `generated` is the node's own identity. */
export function listenerFiles(
  spec: ClusterSpec,
  certifying: Certifying,
  visit: Visit,
  generated: KeyAndCertificate,
): NodeFile[] {
  const { wanted } = certifying;
  const { address } = visit.place;
  const ports = new Map([
    ...(spec.internal?.stage === "used" ? [[SECURE_LISTENER, clientPort(spec)] as const] : []),
    ...spec.nodes.flatMap(({ listeners = [] }) => listeners.map(({ name, port }) => [name, port] as const)),
  ]);
  const identityOf = (name: string): KeyAndCertificate => {
    const keeps = !spec.nodes.some((node) => node.address === address) || isHeldBack(spec, certifying, address, name);
    return (
      (keeps ? identityIn(ownFileOn(spec, visit.facts, name)) : wantedIdentity(wanted, address, name)) ?? generated
    );
  };
  return [...ports].flatMap(([name, port]): NodeFile[] => {
    const paths = listenerPaths(spec, "kafka", name);
    const { key, certificate } = identityOf(name);
    const file = (path: string, content: string, mode = 0o600): NodeFile => ({
      role: "secret",
      service: "kafka",
      path,
      content,
      mode,
    });
    const clientAuthority = wanted.clientAuthorities.get(name);
    return [
      // A change restarts the broker, which ends the connections of an authority that is no longer trusted.
      ...(clientAuthority === undefined ? [] : [file(paths.clientAuthority, clientAuthority, 0o644)]),
      ...(spec.engine === "apache"
        ? [
            file(paths.provided, formatProperties(Object.entries({ key, certificate }))),
            file(paths.identity, key + certificate),
          ]
        : [{ ...file(paths.identity, key + certificate), reloadedOnPort: port }]),
    ];
  });
}

/** All roots of your own that clients need, now or after a switch. */
export function ownRoots(spec: ClusterSpec, { wanted, servers, switchesAuthority }: Certifying): string[] {
  const roots = [SECURE_LISTENER, ...listenerNames(spec)].flatMap((name) => [
    ...[...wanted.certificates.values()].map((byName) => byName.get(name)?.chain.at(-1)?.toString()),
    ...(switchesAuthority ? [] : servedRoots(spec, servers, name)),
  ]);
  return [...new Set(roots)].filter((root) => root !== undefined);
}
