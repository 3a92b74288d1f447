import type { OperationalError } from "../../../lib/error.ts";
import { KDC_ADVICE, KdcUnreachable, kerberosError } from "../../kerberos/errors.ts";

/** Adds the likely cause to the library's errors. */

/** The library's text quotes names from a client's token. */
const TEXT_LENGTH_MAX = 400;
/** The codes of krb5.h count from here. Those below 128 are the protocol's (RFC 4120, 7.5.9). */
const CODE_BASE = -1_765_328_384;
const Code = {
  unknownClient: 6,
  unknownServer: 7,
  neverValid: 11,
  preauthenticationFailed: 24,
  serviceUnavailable: 29,
  badIntegrity: 31,
  ticketExpired: 32,
  ticketNotYetValid: 33,
  notUs: 35,
  skew: 37,
  badKeyVersion: 44,
  noKey: 45,
  badConfig: 136,
  ticketNotCached: 141,
  replySkew: 148,
  unknownRealm: 154,
  kdcUnreachable: 156,
  keyNotInKeytab: 181,
  keytabEnd: 182,
  noCache: 195,
  badKeytab: 213,
  kdcUnresolved: 220,
  noDefaultRealm: 224,
};

const TEMPORARY = [Code.serviceUnavailable, Code.kdcUnreachable, Code.kdcUnresolved];
export const NO_KEYTAB_ADVICE = "the file is empty, or is no keytab: copy it again, as binary data";

const CONFIG_FILE = "the file that -Djava.security.krb5.conf or KRB5_CONFIG names, or else /etc/krb5.conf";

const ADVICE: readonly (readonly [codes: readonly number[], advice: string])[] = [
  [TEMPORARY, KDC_ADVICE],
  [
    [Code.skew, Code.replySkew, Code.ticketNotYetValid, Code.neverValid],
    "a clock is wrong: synchronize the clocks of the client, the server and the KDC",
  ],
  [[Code.ticketExpired], "renew the ticket with kinit, and check the clocks of the client, the server and the KDC"],
  [[Code.unknownClient], "correct the principal, or create it in the KDC"],
  [
    [Code.unknownServer, Code.notUs],
    "the service name and the host name that the client connects to must be those in the server's principal",
  ],
  [
    [Code.preauthenticationFailed, Code.badIntegrity, Code.badKeyVersion, Code.noKey],
    'the keytab or the ticket is outdated: compare the key versions of "klist -k KEYTAB" and "kvno PRINCIPAL"',
  ],
  [[Code.keyNotInKeytab], '"klist -k KEYTAB" lists the principals that the keytab has'],
  [[Code.badKeytab], NO_KEYTAB_ADVICE],
  [[Code.badConfig], `correct ${CONFIG_FILE}`],
  [[Code.noCache, Code.ticketNotCached], "run kinit, or log in with a keytab"],
  [[Code.unknownRealm, Code.noDefaultRealm], `add the realm to ${CONFIG_FILE}`],
];

/** For GSS_S_CREDENTIALS_EXPIRED, which comes without a code of the library. */
export const TICKET_EXPIRED = CODE_BASE + Code.ticketExpired;
export const KEY_NOT_IN_KEYTAB = CODE_BASE + Code.keyNotInKeytab;
export const KEYTAB_END = CODE_BASE + Code.keytabEnd;

export class LibraryError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

function hasCode(error: unknown, codes: readonly number[]): boolean {
  return error instanceof LibraryError && codes.includes(error.status - CODE_BASE);
}

/** Whether the keytab gave no key for a login, or the wrong one. */
export function lacksKey(error: unknown): boolean {
  return hasCode(error, [Code.keyNotInKeytab, Code.preauthenticationFailed, Code.badIntegrity]);
}

export function isUnreachable(error: unknown): boolean {
  return hasCode(error, TEMPORARY);
}

export function isUnknownServer(error: unknown): boolean {
  return hasCode(error, [Code.unknownServer]);
}

/** Runs `work`, and reports a LibraryError as "cannot `action`". */
export function explaining<T>(action: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof LibraryError)) throw error;
    const code = error.status - CODE_BASE;
    const advice = ADVICE.find(([codes]) => codes.includes(code))?.[1];
    const cause = `cannot ${action}: ${error.message.slice(0, TEXT_LENGTH_MAX)}`;
    const message = advice === undefined ? cause : `${cause}; ${advice}`;
    throw isUnreachable(error) ? new KdcUnreachable(message) : kerberosError(message);
  }
}

export function missingLibrary(file: string): OperationalError {
  return kerberosError(
    `Kerberos needs MIT's library ${file}, which can't be loaded: ` +
      "install libgssapi-krb5-2 (Debian, Ubuntu) or krb5-libs (Red Hat, Alpine)",
  );
}
