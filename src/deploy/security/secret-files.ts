import type { ClusterSecrets } from "../../secure/credentials.ts";
import { authorityFile, identityFile, NODE_IDENTITY_FILE, nodeSecretFiles } from "../../secure/node-settings.ts";
import type { ClusterSpec, Service } from "../cluster-file/spec.ts";
import { securityDirectory, SERVICES } from "../layout.ts";
import type { NodeFile } from "../node-files/files.ts";
import { brokerSettings, listenersOf } from "../node-files/settings.ts";
import type { Survey, Visit } from "../survey/facts.ts";
import { currentIdentity } from "./certificates.ts";

/** By a server's address: the keys and passwords of both services, whether or not it runs both. */
export type SecretFiles = ReadonlyMap<string, readonly NodeFile[]>;

/** A node's keys are kept nowhere but on its server, so a good one stays and any other is replaced. */
export async function secretFiles(
  spec: ClusterSpec,
  survey: Survey,
  secrets: ClusterSecrets,
  nowMs: number,
): Promise<SecretFiles> {
  const filesOf = async (visit: Visit, service: Service): Promise<NodeFile[]> => {
    const directory = securityDirectory(spec, service);
    const existing = visit.facts?.files.get(`${directory}/${NODE_IDENTITY_FILE}`);
    const identity = await currentIdentity(secrets, existing, hostsOf(spec, survey, visit, service), nowMs);
    const files =
      service === "kafka"
        ? nodeSecretFiles(secrets, identity)
        : [authorityFile(secrets), identityFile(NODE_IDENTITY_FILE, identity)];
    return files.map(({ name, text: content, mode }) => ({
      role: "secret",
      service,
      path: `${directory}/${name}`,
      content,
      mode,
    }));
  };
  const entries = [...survey.departed, ...survey.servers].map(async (visit) => {
    const files = await Promise.all(SERVICES.map((service) => filesOf(visit, service)));
    return [visit.place.address, files.flat()] as const;
  });
  return new Map(await Promise.all(entries));
}

function hostsOf(spec: ClusterSpec, { servers }: Survey, { place: { address } }: Visit, service: Service): string[] {
  // Apache's members check a peer's IP address, and its brokers the name that an IP address resolves to.
  const own = [address, ...servers.flatMap(({ facts }) => facts?.resolved.get(address) ?? [])];
  if (service === "zookeeper") return own;
  const advertised = spec.nodes
    .filter((node) => node.address === address)
    .flatMap((node) => listenersOf(brokerSettings(spec, node, []), "advertised.listeners"));
  return [...own, ...advertised.flatMap(({ host }) => host || [])];
}
