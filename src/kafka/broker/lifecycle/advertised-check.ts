import type { Timer } from "../../../host/clock.ts";
import { Condition } from "../../../host/condition.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { isOperational, toError } from "../../../lib/error.ts";
import { formatEndpoint, type Endpoint } from "../../protocol/endpoint.ts";

type NamedAddress = Omit<Endpoint, "securityProtocol">;

export interface AdvertisedCheckOptions {
  readonly advertised: readonly NamedAddress[];
  readonly bound: readonly NamedAddress[];
  readonly interBrokerListener: string;
}

const CONNECT_MS_MAX = 5000;
const RETRY_MS = 5000;

/**
 * Connects to the broker's own advertised addresses. The inter-broker one must work from here, because this broker may
 * become the controller, so it is retried until it does. Another may be reachable only from outside, as behind a
 * container's port mapping, and gets one warning. Returns a function that ends the check.
 */
export function checkAdvertised(host: Host, log: Logger, options: AdvertisedCheckOptions): () => void {
  const condition = new Condition(host, log);
  let timer: Timer | undefined;
  let closed = false;

  const check = async (address: NamedAddress, bound: NamedAddress | undefined): Promise<void> => {
    const reason = await connectFailure(host, address);
    if (closed) return;
    const fields = { advertised: formatEndpoint(address), listening: bound && formatEndpoint(bound) };
    if (address.listenerName !== options.interBrokerListener) {
      if (reason !== undefined)
        log.warn("Broker cannot reach an advertised address; clients may still be able to", {
          ...fields,
          reason,
          action: "If clients cannot connect, correct advertised.listeners",
        });
    } else if (reason === undefined) condition.end("Broker can reach its advertised address", fields);
    else {
      condition.holds(() => ({
        message: "Broker cannot reach its own advertised address",
        reason,
        action:
          "Set advertised.listeners to an address at which brokers and clients reach this broker and restart it, " +
          "or correct the name resolution or firewall",
        fields,
      }));
      timer = host.timers.after(RETRY_MS, () => start(address, bound));
    }
  };
  // Not awaited at shutdown, which must not wait for an address that drops packets.
  const start = (address: NamedAddress, bound: NamedAddress | undefined): void =>
    void check(address, bound).catch((error: unknown) => host.fail(toError(error)));

  for (const address of options.advertised) {
    const bound = options.bound.find(({ listenerName }) => listenerName === address.listenerName);
    if (bound?.host !== address.host || bound.port !== address.port) start(address, bound);
  }
  return () => {
    closed = true;
    timer?.cancel();
    condition.close();
  };
}

/** Why the address accepts no connection, or undefined if it does. */
export async function connectFailure({ net }: Host, { host, port }: NamedAddress): Promise<string | undefined> {
  try {
    (await net.connect({ host, port, timeoutMs: CONNECT_MS_MAX })).destroy();
    return undefined;
  } catch (error) {
    if (!isOperational(error)) throw error;
    return toError(error).message;
  }
}
