import { readFileSync } from "node:fs";
import { formatAddress, type Address } from "../../../lib/network/address.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import type { Network } from "../../net.ts";

/** Names a file of `redirectsText`. The image sets it, so that its commands reach the container's own broker. */
export const REDIRECTS_VARIABLE = "ODRADEK_REDIRECTS";

export interface Redirect {
  readonly from: Address;
  readonly to: Address;
}

export function redirectsText(redirects: readonly Redirect[]): string {
  return redirects.map(({ from, to }) => `${keyOf(from)} ${to.host} ${to.port}\n`).join("");
}

/** Connects to other addresses than those asked for. TLS still checks the name that was asked for. */
export function redirecting(net: Network, text: () => string): Network {
  return {
    ...net,
    connect(options) {
      const lines = text().split("\n");
      const [, host, port] = lines.find((line) => line.startsWith(`${keyOf(options)} `))?.split(" ") ?? [];
      return net.connect(host === undefined ? options : { ...options, host, port: Number(port) });
    },
  };
}

/** The file is read for each connection, because a command may start before the broker has written it. */
export function withRedirectsOf(environment: NodeJS.ProcessEnv, net: Network): Network {
  const path = environment[REDIRECTS_VARIABLE] ?? "";
  if (path === "") return net;
  return redirecting(net, () => {
    try {
      return readFileSync(path, "utf8");
    } catch (error) {
      return ignoreOperational(error) ?? "";
    }
  });
}

function keyOf(address: Address): string {
  return formatAddress(address).toLowerCase();
}
