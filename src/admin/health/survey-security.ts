import type { Host } from "../../host/host.ts";
import type { ClusterMetadata } from "../../kafka/client/kafka-client.ts";
import { formatAddress, isLoopback, type Address } from "../../lib/network/address.ts";
import type { CertificateFacts, MemberFacts } from "./facts.ts";
import type { Znodes } from "./survey-zookeeper.ts";
import type { ClusterTarget } from "./target.ts";

/** A host that notes the certificate of every server that it connects to. */
export function notingCertificates(inner: Host): { host: Host; certificates: () => CertificateFacts[] } {
  const seen = new Map<string, CertificateFacts>();
  const tls: Host["tls"] = {
    check: (credentials) => inner.tls.check(credentials),
    selfTest: (server, client) => inner.tls.selfTest(server, client),
    accept: (connection, options) => inner.tls.accept(connection, options),
    connect: async (connection, options) => {
      const where = formatAddress({ host: options.serverName, port: connection.remotePort });
      const secured = await inner.tls.connect(connection, options);
      if (secured.peer !== undefined) {
        const { subject, expiresMs } = secured.peer;
        seen.set(where, { where, subject, expiresMs, remainingMs: expiresMs - inner.clock.wallMs() });
      }
      return secured;
    },
  };
  const certificates = (): CertificateFacts[] => [...seen.values()].toSorted((a, b) => (a.where < b.where ? -1 : 1));
  return { host: { ...inner, tls }, certificates };
}

/** The network addresses without TLS. Without ZooKeeper, only the listener that the survey used is known. */
export function plaintextPorts(
  target: ClusterTarget,
  members: readonly Pick<MemberFacts, "address" | "state">[],
  metadata: ClusterMetadata | undefined,
  znodes: Znodes | undefined,
): string[] {
  const registered = znodes?.brokers.flatMap(({ endpoints }) =>
    endpoints.filter(({ securityProtocol }) => securityProtocol.endsWith("PLAINTEXT")),
  );
  const brokers = registered ?? (target.security?.tls === undefined ? (metadata?.brokers ?? []) : []);
  const open =
    target.zookeeperSecurity?.tls === undefined ? members.filter(({ state }) => state.kind === "serving") : [];
  return [
    ...networkPorts("Kafka", brokers),
    ...networkPorts(
      "ZooKeeper",
      open.map(({ address }) => address),
    ),
  ];
}

/** An empty host stands for all addresses. */
export function networkPorts(what: string, addresses: readonly Address[]): string[] {
  return addresses
    .filter(({ host }) => !isLoopback(host))
    .map(({ host, port }) => `${what} ${formatAddress({ host: host === "" ? "0.0.0.0" : host, port })}`)
    .toSorted();
}
