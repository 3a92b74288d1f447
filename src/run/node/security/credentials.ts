import { randomBytes, X509Certificate } from "node:crypto";
import {
  createAuthority,
  issueCertificate,
  reissueAuthority,
  type KeyAndCertificate,
} from "../../../host/tls/certificates.ts";
import { GENERATED_AUTHORITY } from "../../../host/tls/expiry.ts";
import { peerCertificate, RENEWAL_MS } from "../../../host/tls/peer-certificate.ts";

/** The two users that a secure cluster starts with. Both are super users. */
export const BROKER_USER = "broker";
export const ADMIN_USER = "admin";

/** What all nodes and the administrator share. Plain data, so that it can be stored as JSON. */
export interface ClusterSecrets {
  readonly authority: KeyAndCertificate;
  readonly brokerPassword: string;
  readonly adminPassword: string;
  /** password.encoder.secret, without which no password config can be changed at run time. */
  readonly encoderSecret: string;
  /** Ends the names of the two users if these secrets have replaced others, so that both could be valid at once. */
  readonly userSuffix?: string | undefined;
}

export function usersOf({
  userSuffix = "",
}: Pick<ClusterSecrets, "userSuffix">): Readonly<Record<"broker" | "admin", string>> {
  return { broker: BROKER_USER + userSuffix, admin: ADMIN_USER + userSuffix };
}

const DAY_MS = 24 * 60 * 60 * 1000;
const AUTHORITY_DAYS = 3650;
/** The longest that macOS accepts for a server's certificate. */
const CERTIFICATE_DAYS = 825;

/** An x509 ACL in ZooKeeper names a subject, so all brokers and the administrator must have the same one. */
const SUBJECT = "CN=odradek";

export async function createSecrets(nowMs: number): Promise<ClusterSecrets> {
  // Its own name lets one trust store hold the authorities of several clusters.
  const subject = GENERATED_AUTHORITY + randomBytes(4).toString("hex");
  return {
    authority: await createAuthority({ subject, ...validity(nowMs, AUTHORITY_DAYS) }),
    brokerPassword: newPassword(),
    adminPassword: newPassword(),
    encoderSecret: newPassword(),
  };
}

/** Undefined unless it expires soon. Copies of its former certificate keep working until they expire. */
export async function renewedAuthority(
  { authority }: ClusterSecrets,
  nowMs: number,
): Promise<KeyAndCertificate | undefined> {
  const { subject, expiresMs } = peerCertificate(new X509Certificate(authority.certificate));
  const isDue = subject.startsWith(GENERATED_AUTHORITY) && expiresMs - nowMs <= RENEWAL_MS;
  return isDue ? reissueAuthority(authority, { subject, ...validity(nowMs, AUTHORITY_DAYS) }) : undefined;
}

export async function createReplacement(nowMs: number): Promise<ClusterSecrets> {
  return { ...(await createSecrets(nowMs)), userSuffix: `-${randomBytes(4).toString("hex")}` };
}

/**
 * A certificate with full access to ZooKeeper. A node's `hosts` are all names and addresses at which it is reached and
 * from which it reaches other members. The administrator's has none.
 */
export function issueIdentity(
  { authority }: Pick<ClusterSecrets, "authority">,
  hosts: readonly string[],
  nowMs: number,
): Promise<KeyAndCertificate> {
  const request = { subject: SUBJECT, hosts: [...new Set(hosts)], ...validity(nowMs, CERTIFICATE_DAYS) };
  return issueCertificate(authority, request);
}

/** It begins a day early, for machines whose clocks are behind. */
function validity(nowMs: number, days: number): { notBefore: Date; notAfter: Date } {
  return { notBefore: new Date(nowMs - DAY_MS), notAfter: new Date(nowMs + (days - 1) * DAY_MS) };
}

/** 192 bits in characters that no file format or shell needs to escape. */
function newPassword(): string {
  return randomBytes(24).toString("hex");
}
