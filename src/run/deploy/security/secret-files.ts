import { posix } from "node:path";
import type { KeyAndCertificate } from "../../../host/tls/certificates.ts";
import type { ClusterSecrets } from "../../node/security/credentials.ts";
import { authorityFile, identityFile, NODE_IDENTITY_FILE, nodeSecretFiles } from "../../node/security/settings.ts";
import { furtherBrokers } from "../cluster-file/brokers.ts";
import { CONTROLLER, type ClusterSpec, type Service } from "../cluster-file/spec.ts";
import { identityPath, securityDirectory, SERVICES } from "../layout.ts";
import { listenerFiles, type Certifying } from "../listeners/files.ts";
import type { NodeFile } from "../node-files/files.ts";
import { brokerSettings, listenersOf } from "../node-files/settings.ts";
import type { SiteFacts, Visit } from "../survey/facts.ts";
import { currentIdentity, hasExpired, identityIn } from "./certificates.ts";
import { certifiedFormerNames } from "./new-names.ts";
import { overlapOf, type Rotation } from "./rotation.ts";

/** By a server's address: the keys and passwords of all services, whether or not it runs them. */
export type SecretFiles = ReadonlyMap<string, readonly NodeFile[]>;

interface History {
  readonly rotation?: Rotation | undefined;
  /** The authority that is being replaced, unless its key was lost. */
  readonly former?: KeyAndCertificate | undefined;
  /** The files of the stage before, which take the place of those on the servers. */
  readonly planned?: SecretFiles | undefined;
  readonly certifying?: Certifying | undefined;
}

/** A node's keys are kept nowhere but on its server, so a good one stays and any other is replaced. */
export async function secretFiles(
  spec: ClusterSpec,
  survey: SiteFacts,
  secrets: ClusterSecrets,
  nowMs: number,
  { rotation, former, planned, certifying }: History = {},
): Promise<SecretFiles> {
  const identityOf = async (
    existing: Buffer | string | undefined,
    hosts: readonly string[],
  ): Promise<KeyAndCertificate> => {
    if (rotation?.stage !== "trusting") return currentIdentity(secrets, existing, hosts, nowMs);
    // Clients, and at first the other nodes, know only the old authority.
    const trusted = [secrets.authority.certificate, ...rotation.authorities];
    if (former !== undefined && !hasExpired(former.certificate, nowMs))
      return currentIdentity({ authority: former }, existing, hosts, nowMs, trusted);
    const kept = identityIn(existing);
    if (former === undefined && kept !== undefined && !rotation.isAccepted && !hasExpired(kept.certificate, nowMs))
      return kept;
    return currentIdentity(secrets, existing, hosts, nowMs, former === undefined ? trusted : []);
  };
  const filesOf = async (visit: Visit, service: Service): Promise<NodeFile[]> => {
    const directory = securityDirectory(spec, service);
    const [{ address }, keyPath] = [visit.place, identityPath(spec, service)];
    const existing =
      planned?.get(address)?.find(({ path }) => path === keyPath)?.content ?? visit.facts?.files.get(keyPath);
    const identity = await identityOf(existing, hostsOf(spec, survey, visit, service));
    const overlap = overlapOf(secrets, rotation, address);
    const files =
      service !== "zookeeper"
        ? nodeSecretFiles(secrets, identity, overlap)
        : [authorityFile(secrets, overlap?.authorities), identityFile(NODE_IDENTITY_FILE, identity)];
    const own = files.map(({ name, text: content, mode }): NodeFile => ({
      role: "secret",
      service,
      path: `${directory}/${name}`,
      content,
      mode,
    }));
    return service === "kafka" && certifying ? [...listenerFiles(spec, certifying, visit, identity), ...own] : own;
  };
  const entries = [...survey.departed, ...survey.servers].map(async (visit) => {
    const files = await Promise.all(
      SERVICES.filter((service) => service !== CONTROLLER || spec.kraft !== undefined).map((service) =>
        filesOf(visit, service),
      ),
    );
    // They share the first broker's key, but each has its own files, since it may restart without the others.
    const { brokers = 1 } = spec.nodes.find(({ address }) => address === visit.place.address) ?? {};
    const copies = furtherBrokers(brokers).flatMap((service) =>
      files
        .flat()
        .filter((file) => file.service === "kafka")
        .map((file) => ({
          ...file,
          service,
          path: `${securityDirectory(spec, service)}/${posix.basename(file.path)}`,
        })),
    );
    return [visit.place.address, [...files.flat(), ...copies]] as const;
  });
  return new Map(await Promise.all(entries));
}

function hostsOf(spec: ClusterSpec, { servers }: SiteFacts, visit: Visit, service: Service): string[] {
  const { address } = visit.place;
  // Apache's members check a peer's IP address, and its brokers the name that an IP address resolves to.
  const resolved = servers.flatMap(({ facts }) => facts?.resolved.get(address) ?? []);
  const own = [address, ...resolved, ...certifiedFormerNames(spec, visit, service)];
  if (service !== "kafka") return own;
  const advertised = spec.nodes
    .filter((node) => node.address === address)
    .flatMap((node) => listenersOf(brokerSettings(spec, node, []), "advertised.listeners"));
  return [...own, ...advertised.flatMap(({ host }) => host || [])];
}
