import { X509Certificate } from "node:crypto";
import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { peerCertificate, subjectOf } from "../../../host/tls/peer-certificate.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { INTERNAL_LISTENER, SECURE_LISTENER } from "../../node/security/settings.ts";
import { brokerHosts, brokerServices, listenerNames, portOf } from "../cluster-file/brokers.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { clientPort } from "../node-files/securing.ts";
import { on } from "../preflight/servers.ts";
import { certificateIn } from "../security/certificates.ts";
import { vaultDirectory } from "../security/vault.ts";
import { isStarted, type Visit } from "../survey/facts.ts";
import { addedPorts, clientListeners } from "./addresses.ts";
import { isHeldBack, newRoots, type Certifying } from "./files.ts";
import { listenersOn, listenerText, ownFileOn, servedRoots } from "./on-servers.ts";

/** The checks of adding, changing and removing listeners. */
export function checkListeners(spec: ClusterSpec, certifying: Certifying, hasNoClients = false): Finding[] {
  const { wanted, servers } = certifying;
  const isRead = wanted.findings.every(({ severity }) => severity !== "problem");
  return [
    ...wanted.findings,
    ...checkAddedPorts(spec, servers),
    ...checkClosedPorts(spec, servers),
    ...(isRead && !hasNoClients
      ? [...checkNewAuthorities(spec, certifying), ...checkServedNames(spec, certifying)]
      : []),
  ];
}

function checkAddedPorts(spec: ClusterSpec, servers: readonly Visit[]): Finding[] {
  return spec.nodes.flatMap((node, index) => {
    const facts = servers[index]?.facts;
    if (facts === undefined) return [];
    const present = isStarted(facts.units.kafka) ? [...listenersOn(spec, facts).values()] : [];
    const own = present.flatMap((port) => brokerServices(node).map((service) => portOf(port, service)));
    const fix = `Choose another in ${spec.file}. That of the brokers' own listener is ports.internal.`;
    const { securePort } = spec.securing ?? {};
    const taken = addedPorts(spec, node).filter(
      (port) => port === securePort || (facts.listeningPorts.includes(port) && !own.includes(port)),
    );
    return on(
      node,
      taken.map((port) => problem("port-in-use", `port ${port}, for a new listener, is in use.`, fix)),
    );
  });
}

function checkClosedPorts(spec: ClusterSpec, servers: readonly Visit[]): Finding[] {
  const kept = ["plaintext", SECURE_LISTENER.toLowerCase(), INTERNAL_LISTENER.toLowerCase()];
  const ports = new Map(spec.nodes.flatMap(({ listeners = [] }) => listeners.map(({ name, port }) => [name, port])));
  const present = new Map(servers.flatMap(({ facts }) => (facts ? [...listenersOn(spec, facts)] : [])));
  return [...present]
    .filter(([name, port]) => !kept.includes(name) && ports.get(name) !== port)
    .map(([name, port]) =>
      warning(
        "listener-closed",
        `The listener ${name} on port ${port} will be closed, which shuts its clients out.`,
        "To keep them, add the new listener beside it, and move them first.",
      ),
    );
}

/** Compares the names that clients use, before and after this run, with the certificate that it leaves in place. */
function checkServedNames(spec: ClusterSpec, certifying: Certifying): Finding[] {
  const { servers, wanted } = certifying;
  return brokerHosts(spec).flatMap((node) => {
    const facts = servers.find(({ place }) => place.address === node.address)?.facts;
    const findings = clientListeners(spec, node).flatMap(({ name, address: { host } }): Finding[] => {
      const [served, present] = [servedRoots(spec, servers, name), certificateIn(ownFileOn(spec, facts, name))];
      const fits = (certificate: X509Certificate | undefined, to: string): boolean =>
        certificate === undefined ? served.has(undefined) : peerCertificate(certificate).isFor(to);
      if (facts !== undefined && isHeldBack(spec, certifying, node.address, name) && !fits(present, host)) {
        const message = `${listenerText(name)} has no certificate for ${host} from the authority that its clients trust today.`;
        return [
          problem(
            "certificate-name",
            message,
            "Change the authority and the hosts in separate deploys, or add --switch-authority.",
          ),
        ];
      }
      const leaf = wanted.certificates.get(node.address)?.get(name)?.chain[0];
      const losesAddress = name === SECURE_LISTENER && leaf && fits(present, node.address) && !fits(leaf, node.address);
      if (losesAddress !== true || host === node.address) return [];
      const message = `the new certificate is not for ${node.address}, so clients that begin at that address will refuse it.`;
      return [
        warning("certificate-name", message, `Give them ${host} in its place, also in the schema registry's URL.`),
      ];
    });
    return on(node, findings);
  });
}

/** Whether a certificate of your own stays although the cluster file names another, as in a renewal with a new root. */
export function keepsReplacedCertificate(spec: ClusterSpec, certifying: Certifying): boolean {
  const isOwn = (name: string): boolean => !servedRoots(spec, certifying.servers, name).has(undefined);
  return [SECURE_LISTENER, ...listenerNames(spec)].some(
    (name) => isOwn(name) && brokerHosts(spec).some(({ address }) => isHeldBack(spec, certifying, address, name)),
  );
}

/** Says which clients must trust something new. */
export function checkNewAuthorities(spec: ClusterSpec, certifying: Certifying): Finding[] {
  const changes = [SECURE_LISTENER, ...listenerNames(spec)].flatMap((name) => {
    const roots = newRoots(spec, certifying, name);
    const names = roots.map((root) => (root ? subjectOf(new X509Certificate(root)) : "the generated authority"));
    const where = name === SECURE_LISTENER ? `port ${clientPort(spec)}` : listenerText(name);
    return roots.length === 0 ? [] : `Clients of ${where} must trust ${someOf(names)}.`;
  });
  if (changes.length === 0) return [];
  const file = `${vaultDirectory(spec)}/ca.pem`;
  if (certifying.switchesAuthority)
    return [
      warning(
        "authority-switch",
        `${changes.join(" ")} Those that do not will be shut out.`,
        `${file} has what they need.`,
      ),
    ];
  return [
    warning(
      "authority-pending",
      `${changes.join(" ")} Until they do, the present certificates stay in use.`,
      `A deploy adds that to ${file}. Give the file to those clients, and deploy any standby of this cluster. Then switch:`,
      "odradek deploy --switch-authority",
    ),
  ];
}
