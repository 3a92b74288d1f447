import { QUORUM_REQUEST, quorumOf } from "../../../admin/health/quorum.ts";
import { NegotiatedConnection } from "../../../kafka/client/connection/api-negotiation.ts";
import { apiVersions } from "../../../kafka/protocol/messages/api-versions.ts";
import { describeQuorum } from "../../../kafka/protocol/messages/kraft-admin.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import type { ClusterView, ControllerView } from "../survey/facts.ts";
import type { Reach } from "../survey/reach.ts";

/** Talks to the controllers themselves, since the brokers may be down or still use ZooKeeper. */

const RESPONSE_MS_MAX = 5000;
export const METADATA_FEATURE = "metadata.version";

export async function withController<T>(
  { host, spec, access }: Reach,
  address: string,
  work: (connection: NegotiatedConnection) => Promise<T>,
): Promise<T> {
  const connection = await NegotiatedConnection.connect(host, {
    host: address,
    port: spec.ports.controller,
    clientId: "odradek-deploy",
    security: access?.kafka,
    connectTimeoutMs: RESPONSE_MS_MAX,
    requestTimeoutMs: RESPONSE_MS_MAX,
  });
  try {
    return await work(connection);
  } finally {
    connection.close();
  }
}

async function viewOf(connection: NegotiatedConnection): Promise<ControllerView> {
  const options = { timeoutMs: RESPONSE_MS_MAX };
  const software = { clientSoftwareName: "odradek", clientSoftwareVersion: "unknown" };
  const { response: features } = await connection.send(apiVersions, () => software, options);
  const { response } = await connection.send(describeQuorum, () => QUORUM_REQUEST, options);
  return {
    quorum: quorumOf(response),
    metadataLevel: features.finalizedFeatures.find(({ name }) => name === METADATA_FEATURE)?.maxVersionLevel,
  };
}

/** Asks the cluster file's controllers besides those at `addresses`, because only the leader knows the quorum. */
export async function viewControllers(
  reach: Reach,
  addresses: readonly string[],
): Promise<NonNullable<ClusterView["controllers"]>> {
  const listed = reach.spec.nodes.filter((node) => node.isController).map(({ address }) => address);
  const views = await Promise.all(
    [...new Set([...listed, ...addresses])].map((address) =>
      withController(reach, address, viewOf).then(
        (view) => [[address, view] as const],
        (error: unknown) => ignoreOperational(error) ?? [],
      ),
    ),
  );
  return new Map(views.flat());
}
