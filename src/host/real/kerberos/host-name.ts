import { isIP } from "node:net";
import type { KerberosTarget } from "../../kerberos.ts";
import { kerberosUnavailable } from "../../kerberos/errors.ts";
import { koffi } from "../system-calls.ts";
import type { Handle } from "./library.ts";

const NI_NAMEREQD = 8;
const NI_MAXHOST = 1025;
const EAI_AGAIN = -3;
/** In `struct addrinfo`. */
const [ADDRESS_LENGTH_OFFSET, ADDRESS_OFFSET] = [16, 24];

/** The host in a server's principal, as Java chooses it. MIT's own choice depends on settings that Java ignores. */
export function principalHost({ host, canonicalizes }: KerberosTarget): string {
  const given = host.toLowerCase().replace(/\.$/, "");
  const isReplaced = canonicalizes === "any" || (canonicalizes === "address" && isIP(given) !== 0);
  if (!isReplaced && given.includes(".")) return given;
  const canonical = canonicalName(host)?.toLowerCase() ?? given;
  return isReplaced || canonical.startsWith(`${given}.`) ? canonical : given;
}

/** The name of the host's first address. This blocks its thread, whereas Node's look-ups would take one from the disks. */
function canonicalName(host: string): string | undefined {
  const ffi = koffi();
  const libc = ffi.load(null);
  const found: Handle = [null];
  const status: unknown = libc.func("int getaddrinfo(str, str, void *, _Out_ void **)")(host, null, null, found);
  if (status === EAI_AGAIN) throw kerberosUnavailable(`cannot look up ${host}: the name server does not respond`);
  if (status !== 0) return undefined;
  const address: unknown = ffi.decode(found[0], ADDRESS_OFFSET, "void *");
  const length: unknown = ffi.decode(found[0], ADDRESS_LENGTH_OFFSET, "uint");
  const name = Buffer.alloc(NI_MAXHOST);
  const nameOf = libc.func("int getnameinfo(void *, uint, void *, uint, void *, uint, int)");
  const hasName = nameOf(address, length, name, name.length, null, 0, NI_NAMEREQD) === 0;
  libc.func("void freeaddrinfo(void *)")(found[0]);
  return hasName ? name.toString("utf8", 0, name.indexOf(0)) : undefined;
}
