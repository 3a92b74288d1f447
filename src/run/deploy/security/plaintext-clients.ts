import { isIPv4, SocketAddress } from "node:net";
import { OperationalError } from "../../../lib/error.ts";
import { PLAINTEXT_CLIENT_MESSAGE } from "../../../kafka/security/plaintext-clients.ts";
import { maxOf } from "../../../lib/collections/lists.ts";
import { brokerServices, isBroker, portOf } from "../cluster-file/brokers.ts";
import type { ClusterSpec, Service } from "../cluster-file/spec.ts";
import type { Fleet, Place } from "../remote/fleet.ts";
import { bash } from "../remote/script.ts";
import { servicesOn, type Visit } from "../survey/facts.ts";

/** Finds who still needs the plaintext ports, in the servers' socket tables, which works under both engines. */

export interface PlaintextClient {
  readonly address: string;
  /** ZooKeeper's port takes TLS too, and a socket does not show which is used. */
  readonly service: Service;
  readonly connections: number;
  /** Only Odradek's brokers tell them. */
  readonly clientIds: readonly string[];
}

export interface PlaintextUse {
  readonly port: number;
  readonly clients: readonly PlaintextClient[];
  /** The nodes whose servers could not be read. */
  readonly unread: readonly number[];
}

const LOG_LINES_MAX = 20_000;
const JOURNAL_SEARCH_MS_MAX = 30_000;

/** Undefined unless the plaintext port is still open. */
export async function plaintextUse(
  { spec, fleet }: { readonly spec: ClusterSpec; readonly fleet: Fleet },
  servers: readonly Visit[],
): Promise<PlaintextUse | undefined> {
  const { securing } = spec;
  if (securing === undefined || securing.stage === "closed") return undefined;
  const read = async (place: Place, brokers: readonly Service[]): Promise<string | undefined> => {
    try {
      return await (
        await fleet.login(place)
      ).run(
        bash`
        cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | grep -F ' 01 ' || true
        for unit in ${brokers}; do
          run=$(systemctl show -p InvocationID "$unit.service" | cut -d= -f2)
          [ -z "$run" ] || journalctl -q --no-pager -o cat "_SYSTEMD_INVOCATION_ID=$run" |
            grep -F ${PLAINTEXT_CLIENT_MESSAGE} | tail -n ${LOG_LINES_MAX} || true
        done`,
        { quietMs: JOURNAL_SEARCH_MS_MAX },
      );
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      return undefined;
    }
  };
  const outputs = await Promise.all(
    servers.map(async ({ place, facts }) => facts && read(place, servicesOn(facts).filter(isBroker))),
  );
  const nodes = servers.flatMap(({ place, facts }) => [place.address, ...(facts?.resolved.values() ?? [])].flat());
  return {
    port: securing.plaintextPort,
    clients: clientsIn(
      outputs.flatMap((one) => one ?? []),
      { kafka: securing.plaintextPort, zookeeper: spec.ports.zookeeper },
      nodes,
      maxOf(spec.nodes.map(({ brokers }) => brokers)),
    ),
    unread: servers.filter((_, index) => outputs[index] === undefined).map(({ place }) => place.id),
  };
}

/** Each output has one server's established sockets, as /proc/net/tcp lists them, and its broker's log lines. */
export function clientsIn(
  outputs: readonly string[],
  ports: Readonly<Record<"kafka" | "zookeeper", number>>,
  nodes: readonly string[],
  brokers = 1,
): PlaintextClient[] {
  const brokerPorts = brokerServices({ brokers }).map((service) => portOf(ports.kafka, service));
  const socket = /^ *\d+: ([\dA-F]+):([\dA-F]{4}) ([\dA-F]+):([\dA-F]{4}) 01 /gm;
  const sockets = outputs.flatMap((output) => {
    const ids = new Map(output.split("\n").flatMap(loggedClient));
    return Array.from(output.matchAll(socket), ([, local = "", localPort = "", remote = "", remotePort = ""]) => {
      const address = addressOf(remote);
      const clientId = ids.get(`${address} ${Number.parseInt(remotePort, 16)}`);
      return { local: addressOf(local), port: Number.parseInt(localPort, 16), address, clientId };
    });
  });
  const own = new Set([...nodes, ...sockets.map(({ local }) => local)]);
  return (["kafka", "zookeeper"] as const).flatMap((service) => {
    // The brokers and the health checks reach ZooKeeper over TLS, on the same port.
    const used = sockets.filter(({ port, address }) =>
      service === "kafka" ? brokerPorts.includes(port) : port === ports.zookeeper && !own.has(address),
    );
    return [...new Set(used.map(({ address }) => address))].toSorted().map((address) => {
      const from = used.filter((one) => one.address === address);
      const clientIds = service === "kafka" ? [...new Set(from.flatMap(({ clientId }) => clientId || []))] : [];
      return { address, service, connections: from.length, clientIds: clientIds.toSorted() };
    });
  });
}

/** The line is text or JSON, as ODRADEK_LOG_FORMAT says. */
function loggedClient(line: string): (readonly [string, string])[] {
  const [, address, port, quoted, bare] =
    /\bfrom(?:=|":")([\da-f.:]+)"?[ ,]"?port(?:=|":)(\d+)[ ,]"?clientId(?:=|":)(?:("(?:[^"\\]|\\.)*")|(\S+))/.exec(
      line,
    ) ?? [];
  if (address === undefined) return [];
  try {
    return [[`${address} ${port}`, bare ?? String(JSON.parse(quoted ?? ""))]];
  } catch {
    return [];
  }
}

/** The kernel prints each 32 bits in the machine's byte order, which is little-endian on x64 and arm64. */
function addressOf(hex: string): string {
  const bytes = Buffer.from(hex, "hex").swap32();
  if (bytes.length === 4) return bytes.join(".");
  const { address } = new SocketAddress({
    address: bytes.toString("hex").replace(/.{4}(?!$)/g, "$&:"),
    family: "ipv6",
  });
  const mapped = address.replace(/^::ffff:/, "");
  return isIPv4(mapped) ? mapped : address;
}
