import type { X509Certificate } from "node:crypto";
import type { Host } from "../../host/host.ts";
import { certificateFacts, neededCertificates, ownCertificates, type CertificateFacts } from "../../host/tls/expiry.ts";
import type { ClusterMetadata } from "../../kafka/client/kafka-client.ts";
import { errorCode } from "../../lib/error.ts";
import { formatAddress, isLoopback, type Address } from "../../lib/network/address.ts";
import type { MemberFacts } from "./facts.ts";
import type { Znodes } from "./survey-zookeeper.ts";
import type { ClusterTarget } from "./target.ts";

/** A host that notes the certificates of both sides of its connections, and their authorities. */
export function notingCertificates(inner: Host): { host: Host; certificates: () => CertificateFacts[] } {
  const seen = new Map<string, CertificateFacts[]>();
  const tls: Host["tls"] = {
    check: (credentials) => inner.tls.check(credentials),
    selfTest: (server, client) => inner.tls.selfTest(server, client),
    accept: (connection, options) => inner.tls.accept(connection, options),
    connect: async (connection, options) => {
      const where = formatAddress({ host: options.serverName, port: connection.remotePort });
      const { credentials } = options;
      const client = credentials.identity?.keyStore?.path ?? "this client";
      let chain: readonly X509Certificate[] = [];
      const note = (matters: (certificate: CertificateFacts) => boolean): void => {
        const wallMs = inner.clock.wallMs();
        seen.set(where, certificateFacts(where, neededCertificates(chain, credentials), wallMs).filter(matters));
        if (credentials.identity !== undefined)
          seen.set(client, ownCertificates(client, credentials, wallMs).filter(matters));
      };
      try {
        const secured = await inner.tls.connect(connection, { ...options, onChain: (sent) => (chain = sent) });
        // What has expired was evidently not needed.
        note(({ remainingMs }) => remainingMs >= 0);
        return secured;
      } catch (error) {
        if (errorCode(error) === "ERR_TLS_EXPIRED") note(() => true);
        throw error;
      }
    },
  };
  const certificates = (): CertificateFacts[] => [...seen.keys()].toSorted().flatMap((where) => seen.get(where) ?? []);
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
