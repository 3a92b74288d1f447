import { parseAddress, type Address } from "../../lib/network/address.ts";
import { OperationalError } from "../../lib/error.ts";

export interface ConnectString {
  readonly servers: readonly Address[];
  /** The prefix for all of this client's paths; empty for the root. */
  readonly chroot: string;
}

const DEFAULT_PORT = 2181;

/** Parses `host:port,[v6]:port/chroot`. Source: ConnectStringParser.java. */
export function parseConnectString(text: string): ConnectString {
  const slash = text.indexOf("/");
  const chroot = slash < 0 ? "" : text.slice(slash).replace(/\/$/, "");
  const servers = (slash < 0 ? text : text.slice(0, slash))
    .split(",")
    .map((server) => server.trim())
    .filter((server) => server !== "")
    .map((server): Address => {
      const address = parseAddress(server);
      if (address === undefined)
        throw new OperationalError("EINVAL", `"${server}" in the ZooKeeper connect string "${text}" is not host:port`);
      return { host: address.host, port: address.port ?? DEFAULT_PORT };
    });
  if (servers.length === 0)
    throw new OperationalError(
      "EINVAL",
      `the ZooKeeper connect string "${text}" has no servers: use host:port[,host:port…][/path]`,
    );
  return { servers, chroot };
}

/** The server-side path of a client's path. */
export function fullPath({ chroot }: ConnectString, path: string): string {
  if (chroot === "") return path;
  return path === "/" ? chroot : chroot + path;
}

/** The client's path of a server-side path. */
export function relativePath({ chroot }: ConnectString, path: string): string {
  const relative = path.slice(chroot.length);
  return relative === "" ? "/" : relative;
}
