import type { Host } from "../../../host/host.ts";
import type { Network } from "../../../host/net.ts";
import { settled } from "../../../lib/error.ts";
import type { StartupContext } from "./context.ts";

const PEERS_MAX = 10_000;

/** Brokers register under names, so only a connection tells their addresses. The latest ones are kept. */
export function notingPeers(host: Host): Pick<StartupContext, "host" | "peers"> {
  const peers = new Set<string>();
  const note = ({ remoteHost }: { readonly remoteHost: string }): void => {
    peers.delete(remoteHost);
    peers.add(remoteHost);
    if (peers.size > PEERS_MAX) peers.delete(peers.values().next().value ?? "");
  };
  const net: Network = {
    listen: (options, onConnection) => host.net.listen(options, onConnection),
    connect(options) {
      const connecting = host.net.connect(options);
      void settled(connecting.then(note));
      return connecting;
    },
  };
  return { host: { ...host, net }, peers };
}
