import { existsSync } from "node:fs";
import { formatAddress, parseAddress, type Address } from "../../../lib/network/address.ts";
import { isFalse, kdcTimeoutMs, KDC_TIMEOUT_MS, positiveNumber } from "../../kerberos/config-values.ts";
import { koffi } from "../system-calls.ts";
import { KDC_UNREACHABLE, LibraryError } from "./failures.ts";
import { KdcExchange, type KdcSettings } from "./kdc-exchange.ts";
import { dataOf, readData, type Calls, type Handle, type Pointer } from "./library.ts";
import { lookUpService } from "./service-records.ts";

/**
 * Carries the library's requests to the KDCs. The library itself ignores `kdc_timeout` and `max_retries`, and from version 1.22
 * on it never gets past a KDC that accepts a connection and then hangs.
 */

const KDC_PORT = 88;
/** Java's and the library's defaults. */
const TRIES = 3;
const UDP_BYTES_MAX = 1465;
const TRIES_MAX = 10;
/** In `krb5_error`. */
const ERROR_CODE_OFFSET = 20;
/** With this file, a plug-in of SSSD tells the library which KDCs are near and alive. */
const SSSD_KDCS = "/var/lib/sss/pubconf/kdcinfo.";

/**
 * Applies to the `krb5` calls in `work`. The `gss` calls have contexts of their own. `kdcs` replaces the `kdc` lines of krb5.conf.
 */
export function withKdcTransport<T>(calls: Calls, work: () => T, kdcs?: readonly string[]): T {
  const ffi = koffi();
  // An exception can't pass through the library.
  let failure: unknown;
  const hook = ffi.register(
    (_context: Pointer, _data: Pointer, realm: Pointer, request: Pointer, _replacement: Pointer, out: Pointer) => {
      try {
        const name = readData(realm).toString();
        const reply = send(calls, name, kdcs ?? calls.settings("realms", name, "kdc"), readData(request));
        if (reply !== undefined) calls.krb5("copyData", dataOf(reply), out);
        return 0;
      } catch (error) {
        failure = error;
        return KDC_UNREACHABLE;
      }
    },
    calls.library.kdcHookType,
  );
  try {
    calls.status("setKdcHook", [hook, null]);
    return work();
  } catch (error) {
    throw failure ?? error;
  } finally {
    ffi.unregister(hook);
    calls.status("setKdcHook", [null, null]);
  }
}

/** Where to repeat a login that a replica has refused, since that may have an old key. Empty if the realm has no replica. */
export function primaryKdcs(calls: Calls, realm: string): string[] {
  const kdcs = calls.settings("realms", realm, "kdc");
  const primaries = ["primary_kdc", "master_kdc"].flatMap((key) => calls.settings("realms", realm, key));
  const hasReplicas = kdcs.length === 0 || kdcs.some((kdc) => !primaries.includes(kdc));
  return hasReplicas ? primaries : [];
}

/** Without a reply, the library sends the request itself. It also knows HTTPS proxies, URI records and plug-ins. */
function send(calls: Calls, realm: string, lines: readonly string[], request: Buffer): Buffer | undefined {
  if (existsSync(SSSD_KDCS + realm)) return undefined;
  if (lines.some((line) => line.includes("/"))) return undefined;
  const settings = settingsOf(calls, realm, lines.length > 0 ? lines.flatMap(addressOf) : kdcsInDns(calls, realm));
  const reply = new KdcExchange(request, (bytes) => errorCodeOf(calls, bytes)).run(settings);
  if (typeof reply !== "string") return reply;
  if (reply === "refused" || lines.length === 0) return undefined;
  const kdcs = settings.kdcs.map(formatAddress).join(", ");
  throw new LibraryError(KDC_UNREACHABLE, `no KDC of ${realm} (${kdcs}) has responded within kdc_timeout`);
}

function addressOf(line: string): Address[] {
  const address = parseAddress(line);
  return address === undefined ? [] : [{ host: address.host, port: address.port ?? KDC_PORT }];
}

function kdcsInDns(calls: Calls, realm: string): Address[] {
  const [allowed] = ["dns_lookup_kdc", "dns_fallback"].flatMap((key) => calls.settings("libdefaults", key));
  return isFalse(allowed) ? [] : lookUpService(calls, `_kerberos._tcp.${realm}.`);
}

function settingsOf(calls: Calls, realm: string, kdcs: readonly Address[]): KdcSettings {
  const setting = (key: string, parse: (text?: string) => number | undefined): number | undefined =>
    parse(calls.settings("realms", realm, key)[0]) ?? parse(calls.settings("libdefaults", key)[0]);
  return {
    kdcs,
    timeoutMs: setting("kdc_timeout", kdcTimeoutMs) ?? KDC_TIMEOUT_MS,
    tries: Math.min(setting("max_retries", positiveNumber) ?? TRIES, TRIES_MAX),
    udpBytesMax: setting("udp_preference_limit", (text) => (text === "0" ? 0 : positiveNumber(text))) ?? UDP_BYTES_MAX,
  };
}

function errorCodeOf(calls: Calls, reply: Buffer): number | undefined {
  const error: Handle = [null];
  if (calls.status("readError", [dataOf(reply), error]) !== 0) return undefined;
  calls.releaseLater("freeError", error[0]);
  return Number(koffi().decode(error[0], ERROR_CODE_OFFSET, "uint"));
}
