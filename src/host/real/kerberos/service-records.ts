import type { Address } from "../../../lib/network/address.ts";
import type { Calls } from "./library.ts";

const INTERNET = 1;
const SRV = 33;
const HEADER_BYTES = 12;
const MESSAGE_BYTES_MAX = 65_535;
/** A name has at most this many, and a loop of pointers must end. */
const LABELS_MAX = 128;
const POINTER_BITS = 0xc0;

/** Looks up the DNS records of type SRV (RFC 2782). It blocks. */
export function lookUpService({ library }: Calls, name: string): Address[] {
  const message = Buffer.alloc(MESSAGE_BYTES_MAX);
  const length = Number(library.queryDns(name, INTERNET, SRV, message, message.length));
  return parseServiceRecords(message.subarray(0, Math.max(0, length)));
}

/** The servers in a DNS response, by their priority. A truncated response has none. */
export function parseServiceRecords(message: Buffer): Address[] {
  const servers: (Address & { priority: number })[] = [];
  try {
    let at = HEADER_BYTES;
    for (let questions = message.readUInt16BE(4); questions > 0; questions--) at = nameAt(message, at).end + 4;
    for (let answers = message.readUInt16BE(6); answers > 0; answers--) {
      const head = nameAt(message, at).end;
      const data = head + 10;
      if (message.readUInt16BE(head) === SRV) {
        const [priority, port] = [message.readUInt16BE(data), message.readUInt16BE(data + 4)];
        servers.push({ priority, port, host: nameAt(message, data + 6).name });
      }
      at = data + message.readUInt16BE(head + 8);
    }
  } catch (error) {
    if (error instanceof RangeError) return [];
    throw error;
  }
  return servers
    .filter(({ host }) => host !== "")
    .toSorted((a, b) => a.priority - b.priority)
    .map(({ host, port }) => ({ host, port }));
}

function nameAt(message: Buffer, start: number): { readonly name: string; readonly end: number } {
  const labels: string[] = [];
  let end: number | undefined;
  for (let [at, steps] = [start, 0]; steps < LABELS_MAX; steps++) {
    const length = message.readUInt8(at);
    if (length === 0) return { name: labels.join("."), end: end ?? at + 1 };
    if (length >= POINTER_BITS) {
      end ??= at + 2;
      at = message.readUInt16BE(at) - (POINTER_BITS << 8);
    } else {
      labels.push(message.toString("latin1", at + 1, at + 1 + length));
      at += 1 + length;
    }
  }
  throw new RangeError("the name does not end");
}
