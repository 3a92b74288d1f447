import { existsSync } from "node:fs";
import { formatAddress, parseAddress, type Address } from "../../../lib/network/address.ts";
import { isFalse, kdcTimeoutMs, KDC_TIMEOUT_MS, positiveNumber } from "../../kerberos/config-values.ts";
import { koffi } from "../system-calls.ts";
import { isUnreachable, KDC_UNREACHABLE, LibraryError } from "./failures.ts";
import { KdcExchange, type KdcReply, type KdcSettings } from "./kdc-exchange.ts";
import { dataOf, readData, type Calls, type Handle, type Pointer } from "./library.ts";
import { SystemNames } from "./name-service.ts";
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
/** `kdc_timeout = 3` is usually meant as seconds. */
const TOTAL_MS_MIN = 8000;
/** In `krb5_error`. */
const ERROR_CODE_OFFSET = 20;
/** With this file, a plug-in of SSSD tells the library which KDCs are near and alive. */
const SSSD_KDCS = "/var/lib/sss/pubconf/kdcinfo.";

interface Route {
  /** Takes the place of the realm's KDCs. */
  readonly primaries?: { readonly realm: string; readonly kdcs: readonly Address[] };
  readonly onReply?: (reply: KdcReply) => void;
}

/** Applies to the `krb5` calls in `work`. The `gss` calls have contexts of their own. */
export function withKdcTransport<T>(calls: Calls, work: () => T, route: Route = {}): T {
  const ffi = koffi();
  // An exception can't pass through the library.
  let failure: unknown;
  const hook = ffi.register(
    (_context: Pointer, _data: Pointer, realm: Pointer, request: Pointer, _replacement: Pointer, out: Pointer) => {
      try {
        const reply = send(calls, readData(realm).toString(), readData(request), route);
        if (reply === undefined) return 0;
        route.onReply?.(reply);
        calls.krb5("copyData", dataOf(reply.bytes), out);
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

/** Repeats a login that a replica has refused at the primary KDC, since the replica may have an old key. */
export function withPrimaryFallback(calls: Calls, realm: string, logIn: () => void): void {
  let sender: Buffer | undefined;
  try {
    withKdcTransport(calls, logIn, { onReply: (reply) => (sender = reply.sender) });
  } catch (error) {
    if (!(error instanceof LibraryError) || isUnreachable(error)) throw error;
    const kdcs = primaryKdcs(calls, realm);
    const addresses = kdcs.flatMap(({ host, port }) => new SystemNames().socketAddresses(host, port));
    // Each refusal counts towards the account's lockout.
    if (addresses.length === 0 || addresses.some((address) => sender?.equals(address))) throw error;
    try {
      withKdcTransport(calls, logIn, { primaries: { realm, kdcs } });
    } catch (second) {
      throw isUnreachable(second) ? error : second;
    }
  }
}

/** Empty if only the library can reach them. It also knows HTTPS proxies, URI records and plug-ins. */
export function kdcsOf(calls: Calls, realm: string): Address[] {
  const lines = calls.settings("realms", realm, "kdc");
  if (existsSync(SSSD_KDCS + realm) || lines.some((line) => line.includes("/"))) return [];
  return lines.length > 0 ? lines.flatMap(addressOf) : kdcsInDns(calls, `_kerberos._tcp.${realm}.`);
}

function primaryKdcs(calls: Calls, realm: string): Address[] {
  const lines = ["primary_kdc", "master_kdc"].flatMap((key) => calls.settings("realms", realm, key));
  if (lines.length > 0) return lines.flatMap(addressOf);
  return ["udp", "tcp"].flatMap((protocol) => kdcsInDns(calls, `_kerberos-master._${protocol}.${realm}.`));
}

/** Without a reply, the library sends the request itself. */
function send(calls: Calls, realm: string, request: Buffer, { primaries }: Route): KdcReply | undefined {
  const isForPrimary = primaries?.realm === realm;
  const kdcs = isForPrimary ? primaries.kdcs : kdcsOf(calls, realm);
  const startMs = performance.now();
  const reply = new KdcExchange(request, (bytes) => errorCodeOf(calls, bytes)).run(settingsOf(calls, realm, kdcs));
  if (typeof reply !== "string") return reply;
  const mayKnowOthers = reply === "refused" || calls.settings("realms", realm, "kdc").length === 0;
  if (mayKnowOthers && !isForPrimary) return undefined;
  const [names, seconds] = [kdcs.map(formatAddress).join(", "), Math.round((performance.now() - startMs) / 1000)];
  throw new LibraryError(KDC_UNREACHABLE, `no KDC of ${realm} (${names}) has responded within ${seconds} s`);
}

function addressOf(line: string): Address[] {
  const address = parseAddress(line);
  return address === undefined ? [] : [{ host: address.host, port: address.port ?? KDC_PORT }];
}

function kdcsInDns(calls: Calls, service: string): Address[] {
  const [allowed] = ["dns_lookup_kdc", "dns_fallback"].flatMap((key) => calls.settings("libdefaults", key));
  return isFalse(allowed) ? [] : lookUpService(calls, service);
}

function settingsOf(calls: Calls, realm: string, kdcs: readonly Address[]): KdcSettings {
  const setting = (key: string, parse: (text?: string) => number | undefined): number | undefined =>
    parse(calls.settings("realms", realm, key)[0]) ?? parse(calls.settings("libdefaults", key)[0]);
  const timeoutMs = setting("kdc_timeout", kdcTimeoutMs) ?? KDC_TIMEOUT_MS;
  const tries = Math.min(setting("max_retries", positiveNumber) ?? TRIES, TRIES_MAX);
  return {
    kdcs,
    totalMs: Math.max(tries * timeoutMs, TOTAL_MS_MIN),
    udpBytesMax: setting("udp_preference_limit", (text) => (text === "0" ? 0 : positiveNumber(text))) ?? UDP_BYTES_MAX,
  };
}

function errorCodeOf(calls: Calls, reply: Buffer): number | undefined {
  const error: Handle = [null];
  if (calls.status("readError", [dataOf(reply), error]) !== 0) return undefined;
  calls.releaseLater("freeError", error[0]);
  return Number(koffi().decode(error[0], ERROR_CODE_OFFSET, "uint"));
}
