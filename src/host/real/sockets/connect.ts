import { ADDRCONFIG, type LookupAddress } from "node:dns";
import { connect, isIP, Socket, type LookupFunction, type TcpNetConnectOpts } from "node:net";
import process from "node:process";
import { formatAddress } from "../../../lib/network/address.ts";
import { errorCode, ignoreOperational, OperationalError } from "../../../lib/error.ts";
import { isWildcardAddress, type ConnectOptions } from "../../net.ts";
import { sharedLookup } from "./lookup.ts";

/** How long an attempt has before the next address is tried too. Source: RFC 8305. */
const HEAD_START_MS = 250;

/** For Node's HTTP client, which makes its own connections. It is enough for a slow link and one lost SYN. */
export const httpAttempts = { autoSelectFamilyAttemptTimeout: 2500 } as const;

/**
 * Connects to whichever of a name's addresses answers first. Node itself abandons an attempt when it begins the next,
 * so it fails where a round trip takes over 250 ms and the last address is unusable.
 */
export function connectToAny(
  { host, port, timeoutMs }: ConnectOptions,
  socketOptions: Partial<TcpNetConnectOpts>,
  lookup: LookupFunction = sharedLookup,
): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const attempts = new Set<Socket>();
    const errors: Error[] = [];
    let waiting: string[] = [];
    let next: NodeJS.Timeout | undefined;
    let isOver = false;
    const end = (result: Socket | Error): void => {
      isOver = true;
      clearTimeout(deadline);
      clearTimeout(next);
      for (const socket of attempts) if (socket !== result) socket.destroy();
      // Under Jest, Node's errors are not instances of Error.
      if (!(result instanceof Socket)) reject(result);
      else resolve(result.removeAllListeners("error").pause());
    };
    const deadline = setTimeout(() => {
      const message = `connection to ${formatAddress({ host, port })} timed out after ${timeoutMs} ms`;
      end(new OperationalError("ETIMEDOUT", message));
    }, timeoutMs);
    const attempt = (): void => {
      if (isOver) return;
      clearTimeout(next);
      const address = waiting.shift();
      if (address === undefined) return void (attempts.size === 0 && end(joined(errors)));
      const socket = connect({ ...socketOptions, host: address, port });
      attempts.add(socket);
      socket.once("connect", () => end(socket));
      socket.once("error", (error) => {
        attempts.delete(socket);
        errors.push(error);
        attempt();
      });
      if (waiting.length > 0) next = setTimeout(attempt, HEAD_START_MS);
    };
    const begin = (addresses: string[]): void => {
      waiting = addresses;
      attempt();
    };
    if (isIP(host) !== 0) return begin([host]);
    // As in Node: under Windows the hint would hide localhost from a machine without a network.
    lookup(host, { all: true, hints: process.platform === "win32" ? 0 : ADDRCONFIG }, (error, found) =>
      error === null ? begin(alternating(found as LookupAddress[])) : end(error),
    );
  });
}

/**
 * Whether a listener on this machine accepts connections there. A successful bind does not rule that out: macOS and
 * Windows let one socket have an address while another has the wildcard.
 */
export async function isServed(host: string, port: number): Promise<boolean> {
  const addresses = host === "localhost" || isWildcardAddress(host) ? ["127.0.0.1", "::1"] : [host];
  const accepts = async (address: string): Promise<boolean> => {
    const socket = await connectToAny({ host: address, port, timeoutMs: 1000 }, {}).catch(ignoreOperational);
    // A socket that was given this very port connects to itself.
    const isOther = socket !== undefined && socket.localPort !== port;
    socket?.destroy();
    return isOther;
  };
  return port !== 0 && (await Promise.all(addresses.map(accepts))).includes(true);
}

/** IPv4 and IPv6 take turns, since one of them may not work at all. */
function alternating(found: readonly LookupAddress[]): string[] {
  const counts: Record<number, number> = {};
  return found
    .map(({ address, family }) => ({ address, turn: (counts[family] = (counts[family] ?? 0) + 1) }))
    .toSorted((a, b) => a.turn - b.turn)
    .map(({ address }) => address);
}

function joined(errors: readonly Error[]): Error {
  const [first] = errors;
  if (first !== undefined && errors.length === 1) return first;
  const message = errors.map((one) => one.message).join("; ");
  return new OperationalError(errorCode(first) ?? "ECONNREFUSED", message, { cause: new AggregateError(errors) });
}
