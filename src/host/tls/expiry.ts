import type { X509Certificate } from "node:crypto";
import { counted, someOf } from "../../lib/text/wording.ts";
import type { TlsCredentials } from "../tls.ts";
import type { Verifier } from "./chain-problems.ts";
import { issuerOf, RENEWAL_MS, subjectOf } from "./peer-certificate.ts";
import { parseCertificates, pathOf } from "./trust.ts";

/* When a certificate's end is reported, and in which words. The log, status, doctor and the console share this. */

/** Begins the subject of each authority that `up --secure` and `deploy` create. */
export const GENERATED_AUTHORITY = "CN=Odradek CA ";

/** Automatic renewal usually comes with a third of the lifetime left, so it is overdue by this share. */
const WARNED_SHARE = 0.1;
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

export interface CertificateFacts {
  /** The address that presented it, or its use in a node's files. */
  readonly where: string;
  readonly subject: string;
  readonly expiresMs: number;
  /** Negative if it has expired. */
  readonly remainingMs: number;
  readonly lifetimeMs: number;
  readonly isAuthority: boolean;
  readonly isGenerated: boolean;
}

export interface ExpiryNotice {
  readonly subject: string;
  readonly expiresMs: number;
  readonly expired: boolean;
  readonly message: string;
  readonly fix: string;
}

/** What runs the cluster, and so renews its generated certificates. A server cannot tell. */
export type Renewer = "up" | "deploy";

/** `path` is a certificate followed by its issuers. */
export function certificateFacts(where: string, path: readonly X509Certificate[], wallMs: number): CertificateFacts[] {
  return path.map((certificate, depth) => {
    const expiresMs = certificate.validToDate.getTime();
    return {
      where,
      subject: subjectOf(certificate),
      expiresMs,
      remainingMs: expiresMs - wallMs,
      lifetimeMs: expiresMs - certificate.validFromDate.getTime(),
      isAuthority: depth > 0 && certificate.fingerprint256 !== path[0]?.fingerprint256,
      isGenerated: issuerOf(certificate).startsWith(GENERATED_AUTHORITY),
    };
  });
}

/** Those whose end would make the verifier refuse the chain. The rest of its trust store may expire without harm. */
export function neededCertificates(chain: readonly X509Certificate[], verifier: Verifier): readonly X509Certificate[] {
  const { path, isAnchored } = pathOf(chain, parseCertificates(verifier.trusted));
  const mayAnchorExpire = verifier.allowsWeak === true && isAnchored && path.length === 2;
  return mayAnchorExpire ? path.slice(0, 1) : path;
}

/** Finding a path verifies signatures, and servers ask every few seconds. */
const ownPaths = new WeakMap<TlsCredentials, readonly X509Certificate[]>();

export function ownCertificates(where: string, credentials: TlsCredentials, wallMs: number): CertificateFacts[] {
  const path =
    ownPaths.get(credentials) ?? neededCertificates(parseCertificates(credentials.identity?.chain), credentials);
  ownPaths.set(credentials, path);
  return certificateFacts(where, path, wallMs);
}

/** One for each subject and time of expiry that is due, the earliest first. */
export function expiryNotices(certificates: readonly CertificateFacts[], renewer?: Renewer): ExpiryNotice[] {
  const groups = new Map<string, { readonly first: CertificateFacts; readonly places: Set<string> }>();
  for (const one of certificates.filter(isDue).toSorted((a, b) => a.expiresMs - b.expiresMs)) {
    // The certificates of a cluster's nodes are issued moments apart.
    const key = `${one.subject} ${endText(one)}`;
    const group = groups.get(key) ?? { first: one, places: new Set() };
    group.places.add(one.where);
    groups.set(key, group);
  }
  return [...groups.values()].map(({ first, places }) => {
    const { subject, expiresMs, remainingMs, isAuthority } = first;
    const kind = isAuthority ? "certificate authority" : "certificate";
    const message = `The ${kind} ${subject} of ${someOf([...places])} ${endText(first)}.`;
    return { subject, expiresMs, expired: remainingMs < 0, message, fix: fixOf(first, renewer) };
  });
}

function isDue({ remainingMs, lifetimeMs }: CertificateFacts): boolean {
  return remainingMs < Math.min(RENEWAL_MS, WARNED_SHARE * lifetimeMs);
}

function endText({ expiresMs, remainingMs }: CertificateFacts): string {
  const time = new Date(expiresMs).toISOString();
  const date = time.slice(0, 10);
  if (remainingMs < 0) return `expired on ${date}`;
  if (remainingMs > 2 * DAY_MS) return `expires in ${counted(Math.ceil(remainingMs / DAY_MS), "day")}, on ${date}`;
  return `expires within ${counted(Math.ceil(remainingMs / HOUR_MS), "hour")}, on ${date} at ${time.slice(11, 16)} UTC`;
}

const FIXES = {
  certificate: {
    up: 'stop the cluster and run "odradek up" again',
    deploy: 'run "odradek deploy"',
    byHand: "Put a renewed certificate with the same subject in its key store.",
  },
  authority: {
    up: 'stop the cluster, run "odradek up" again, and give every client the new clients/ca.pem',
    deploy:
      'run "odradek deploy --rotate-secrets", give every client the new ca.pem, and run "odradek deploy --finish-rotation"',
    byHand: "Put its renewed certificate in every store that has the old one, including the clients'.",
  },
} as const;

const FROM_CLUSTER_FILE = 'If a cluster file names it, replace its file there and run "odradek deploy". Otherwise:';

function fixOf({ isAuthority, isGenerated }: CertificateFacts, renewer: Renewer | undefined): string {
  const kind = isAuthority ? "authority" : "certificate";
  const fixes = FIXES[kind];
  const byHand = `${fixes.byHand} If this message stays, restart the servers that use it, one at a time.`;
  if (!isGenerated) return renewer === "up" ? byHand : `${FROM_CLUSTER_FILE} ${byHand}`;
  if (renewer !== undefined) return `To renew it, ${fixes[renewer]}.`;
  return `To renew the ${kind} of a deployed cluster, ${fixes.deploy}. For a local one, ${fixes.up}.`;
}
