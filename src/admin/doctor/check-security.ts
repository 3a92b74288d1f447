import { expiryNotices, type ExpiryNotice } from "../../host/tls/expiry.ts";
import { KEY_SET_URL, unsignedTokensLine } from "../../kafka/security/sasl/token-checks.ts";
import { someOf } from "../../lib/text/wording.ts";
import { problem, RENEW_FIRST, warning, type Finding } from "../finding.ts";
import type { SecurityFacts } from "../health/facts.ts";
import { servicesOf, type Facts } from "./facts.ts";

export function checkSecurity(facts: Facts): Finding[] {
  const ofFiles = servicesOf(facts).flatMap(({ security }) => security ?? []);
  const all = [...ofFiles, ...(facts.cluster?.security === undefined ? [] : [facts.cluster.security])];
  const isLocal = facts.nodes.some((node) => node.isLocal);
  // A node's own ports would otherwise be listed twice: as it binds them, and as others reach them.
  const plaintext = (ofFiles.length > 0 ? ofFiles : all).flatMap((one) => one.plaintext);
  const certificates = all.flatMap((one) => one.certificates);
  const renewer = isLocal ? "up" : facts.cluster?.security?.renewer;
  return [
    ...plaintextFindings(plaintext, isLocal),
    ...expiryNotices(certificates, renewer).map(expiryFinding),
    ...all.flatMap(configFindings),
  ];
}

function plaintextFindings(ports: readonly string[], isLocal: boolean): Finding[] {
  if (ports.length === 0) return [];
  const remedy = isLocal
    ? 'Listen on localhost, or create a cluster with "odradek up --secure".'
    : "Allow only trusted machines in the firewall, or use TLS and logins: " +
      '"security: true" in cluster.yaml, or see docs/operate/security.md.';
  return [
    warning(
      "plaintext-listener",
      `These ports take unencrypted connections from the network: ${someOf([...new Set(ports)])}.`,
      remedy,
    ),
  ];
}

function expiryFinding({ expired, message, fix }: ExpiryNotice): Finding {
  return expired ? problem("certificate-expired", message, fix) : warning("certificate-expires", message, fix);
}

function configFindings({
  certificates,
  unsignedTokens = [],
  uncheckedTokens = [],
  storeErrors = [],
  tlsProblems = [],
}: SecurityFacts): Finding[] {
  const awaitsRenewal = (where: string): boolean =>
    certificates.some((one) => one.where === where && one.isGenerated && one.remainingMs < 0);
  return [
    ...tlsProblems.map(({ where, fails, reason, action }) => {
      const fix = awaitsRenewal(where) ? RENEW_FIRST : action.charAt(0).toUpperCase() + action.slice(1);
      return fails
        ? problem("tls-handshake", `TLS fails on ${where}: ${reason}.`, fix)
        : warning("tls-certificate", `Some clients will refuse the certificate of ${where}: ${reason}.`, fix);
    }),
    ...uncheckedTokens.map((listener) =>
      problem(
        "config-error",
        `The listener ${listener} has no keys to check OAUTHBEARER tokens against, so the broker does not start.`,
        `Set ${KEY_SET_URL}. To accept unsigned tokens instead, with which anyone can be any user, add ${unsignedTokensLine(listener)}.`,
      ),
    ),
    ...unsignedTokens.map((listener) =>
      warning(
        "unsigned-tokens",
        `The listener ${listener} accepts unsigned OAUTHBEARER tokens, with which anyone can be any user.`,
        `Set ${KEY_SET_URL}, or remove OAUTHBEARER from sasl.enabled.mechanisms.`,
      ),
    ),
    ...storeErrors.map((error) =>
      warning(
        "unusable-store",
        `A certificate could not be checked: ${error}.`,
        "Run doctor as the server's user. If this remains, correct the file before the next start.",
      ),
    ),
  ];
}
