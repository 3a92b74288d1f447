import type { X509Certificate } from "node:crypto";
import { rootCertificates } from "node:tls";
import { problem, warning, type Finding } from "../../../admin/finding.ts";
import type { Disk } from "../../../host/disk.ts";
import { chainProblem, portabilityProblem } from "../../../host/tls/chain-problems.ts";
import { certificateFacts, expiryNotices } from "../../../host/tls/expiry.ts";
import { peerCertificate, subjectOf } from "../../../host/tls/peer-certificate.ts";
import { dateProblem, namesIssuer, parseCertificates, pathOf } from "../../../host/tls/trust.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { OperationalError } from "../../../lib/error.ts";
import { brokerHosts } from "../cluster-file/brokers.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { certificateIn } from "../security/certificates.ts";
import type { Visit } from "../survey/facts.ts";
import { clientListeners } from "./addresses.ts";
import { listenerText, ownFileOn } from "./on-servers.ts";
import { readAuthorities, readCertificate, type OwnCertificate } from "./read-certificates.ts";

/** What the cluster file's certificate files hold. Those that can't be read are missing, and are among the problems. */
export interface Wanted {
  /** By a host's address, and then by the name of the listener. */
  readonly certificates: ReadonlyMap<string, ReadonlyMap<string, OwnCertificate>>;
  /** In PEM format, by the name of the listener. */
  readonly clientAuthorities: ReadonlyMap<string, string>;
  readonly findings: readonly Finding[];
}

export const NOTHING_WANTED: Wanted = { certificates: new Map(), clientAuthorities: new Map(), findings: [] };

/** Reads the files, and checks each key, chain, name and date. */
export async function readWanted(
  disk: Pick<Disk, "readFile">,
  spec: ClusterSpec,
  servers: readonly Visit[],
  nowMs: number,
): Promise<Wanted> {
  const findings: Finding[] = [];
  const report = (error: unknown): undefined => {
    if (!(error instanceof OperationalError)) throw error;
    findings.push(problem("certificate", `${error.message}.`, `Correct that file, or its key in ${spec.file}.`));
    return undefined;
  };
  const read = new Map<string, Promise<OwnCertificate | undefined>>();
  const certificates = new Map<string, Map<string, OwnCertificate>>();
  for (const node of brokerHosts(spec))
    for (const { name, address, certificate: files } of clientListeners(spec, node)) {
      const own =
        files &&
        (await read.getOrInsertComputed(JSON.stringify(files), () =>
          readCertificate(disk, files, nowMs).catch(report),
        ));
      if (files === undefined || own === undefined) continue;
      certificates.getOrInsertComputed(node.address, () => new Map()).set(name, own);
      const served = ownFileOn(spec, servers.find(({ place }) => place.address === node.address)?.facts, name);
      const isServed = certificateIn(served)?.fingerprint256 === own.chain[0]?.fingerprint256;
      pushAll(findings, checkChain(files.file, own, isServed, nowMs));
      pushAll(findings, checkName(files.file, own, name, address.host));
    }
  const clientAuthorities = new Map<string, string>();
  for (const { name, login } of brokerHosts(spec)[0]?.listeners ?? []) {
    if (login.kind !== "certificate") continue;
    const authorities = await readAuthorities(disk, login.authority).catch(report);
    if (authorities === undefined) continue;
    clientAuthorities.set(name, authorities.join(""));
    for (const one of authorities) pushAll(findings, checkClientAuthority(login.authority, one, nowMs));
  }
  const distinct = new Map(findings.map((finding) => [finding.message, finding]));
  return { certificates, clientAuthorities, findings: [...distinct.values()] };
}

/** A fault of the certificate that is served already must not stop other changes, such as the replacement of a server. */
function checkChain(file: string, { chain }: OwnCertificate, isServed: boolean, nowMs: number): Finding[] {
  const type = chain[0]?.publicKey.asymmetricKeyType;
  if (type !== "rsa" && type !== "ec")
    return [
      problem(
        "certificate",
        `${file}: its key is of the type ${type}, which Kafka and some clients can't use.`,
        "Create an RSA or P-256 key.",
      ),
    ];
  const fault =
    chainProblem(chain, "server", { trusted: chain.slice(-1).map(String) }, nowMs) ?? portabilityProblem(chain);
  if (fault === undefined) return expiryWarnings(file, chain, nowMs);
  return [
    (isServed ? warning : problem)("certificate", `${file}: its ${fault.cause}.`, `To correct that, ${fault.advice}.`),
  ];
}

function checkName(file: string, { chain: [leaf] }: OwnCertificate, listener: string, host: string): Finding[] {
  if (leaf === undefined || peerCertificate(leaf).isFor(host)) return [];
  const names = leaf.subjectAltName ?? `${subjectOf(leaf)} and has no subject alternative names`;
  return [
    problem(
      "certificate-name",
      `${file}: the certificate is for ${names}, but ${listenerText(listener)} advertises ${host}.`,
      "Have it issued for that host too, or advertise one of its names.",
    ),
  ];
}

function checkClientAuthority(file: string, authority: X509Certificate, nowMs: number): Finding[] {
  if (pathOf([authority], parseCertificates(rootCertificates)).isAnchored) {
    const message = `${file}: ${subjectOf(authority)} is a public authority, so anybody could get a certificate that logs in.`;
    return [problem("certificate", message, "As clientAuthority, name one of your own.")];
  }
  if (!authority.ca && !namesIssuer(authority, authority)) {
    const message = `${file}: the certificate ${subjectOf(authority)} is not that of an authority.`;
    return [problem("certificate", message, "As clientAuthority, name the one that signs the clients' certificates.")];
  }
  const outdated = dateProblem(authority, nowMs);
  if (outdated === undefined) return expiryWarnings(file, [authority], nowMs);
  return [warning("certificate-expiry", `${file}: the ${outdated}, so its clients can't log in.`, RENEW)];
}

const RENEW = 'Replace the file, and run "odradek deploy".';

function expiryWarnings(file: string, chain: readonly X509Certificate[], nowMs: number): Finding[] {
  return expiryNotices(certificateFacts(file, chain, nowMs)).map(({ message }) =>
    warning("certificate-expiry", message, RENEW),
  );
}
