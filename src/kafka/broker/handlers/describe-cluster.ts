import type { Decoded } from "../../../codec/schema.ts";
import type { Clock } from "../../../host/clock.ts";
import { onCluster } from "../../network/authorizer.ts";
import { route, type RequestContext, type Route } from "../../network/request.ts";
import type { UserWatch } from "../../network/sasl-session.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { describeCluster } from "../../protocol/messages/describe-cluster.ts";
import { authorizedClusterOperations, NOT_REQUESTED } from "../security/authorized-operations.ts";
import type { ScramSessions } from "../security/scram-sessions.ts";
import type { WriteRefusals } from "../histories/write-refusals.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import { describeLosses } from "./losses.ts";

const BROKERS = 1;

/**
 * DescribeCluster, versions 0 to 2. Lists the brokers' endpoints for the request's listener. Only the broker endpoint
 * type is supported, since there are no KRaft controllers. Source: KafkaApis.handleDescribeCluster (3.8.0).
 */
export function describeClusterRoute(services: {
  readonly clusterId: string;
  readonly metadata: MetadataCache;
  readonly refusals: Pick<WriteRefusals, "describe">;
  readonly scramSessions: ScramSessions;
  readonly zookeeper: ZooKeeperSession;
  readonly clock: Clock;
}): Route {
  const requires = ({ lossTopics, connectedUsers }: Decoded<typeof describeCluster.request>) => [
    ...(lossTopics.length === 0 ? [] : [onCluster("ClusterAction")]),
    ...(connectedUsers.length === 0 ? [] : [onCluster("Describe")]),
  ];
  return route(describeCluster, requires, (request, context) => {
    if (request.endpointType !== BROKERS) {
      context.missingFeatures?.report("kraft", context, { request: describeCluster.name });
      return {
        throttleTimeMs: 0,
        errorCode: ErrorCode.UNSUPPORTED_ENDPOINT_TYPE,
        errorMessage: "This cluster has no KRaft controllers. Request the broker endpoint type instead.",
        clusterId: "",
        brokers: [],
        clusterAuthorizedOperations: NOT_REQUESTED,
      };
    }
    const response = {
      throttleTimeMs: 0,
      errorCode: ErrorCode.NONE,
      clusterId: services.clusterId,
      controllerId: services.metadata.controllerId ?? -1,
      brokers: services.metadata.brokers.flatMap((broker) => {
        const endpoint = broker.endpoints.get(context.listenerName);
        return endpoint === undefined ? [] : [{ brokerId: broker.id, ...endpoint, rack: broker.rack }];
      }),
      clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
        ? authorizedClusterOperations(context)
        : NOT_REQUESTED,
    };
    if (request.lossTopics.length > 0)
      return describeLosses(services.zookeeper, request.lossTopics, services.clock.wallMs()).then((losses) => ({
        ...response,
        ...losses,
        keepsLosses: true,
      }));
    if (request.connectedUsers.length > 0)
      return connectionsOf(services.scramSessions, request.connectedUsers, context).then((connections) => ({
        ...response,
        connections,
        listsConnections: true,
      }));
    if (!request.wantsRefusals) return response;
    return services.refusals.describe(context).then((refusals) => ({ ...response, refusals, keepsRefusals: true }));
  });
}

/** Leaves out the caller's own, which it would take for an application's. */
async function connectionsOf(
  sessions: ScramSessions,
  users: readonly string[],
  { pace, principal, clientHost, clientId }: RequestContext,
): Promise<Decoded<typeof describeCluster.response>["connections"]> {
  const byUser = new Map<string, UserWatch[]>();
  await pace.forEach(users, (user) => void byUser.getOrInsertComputed(user, () => sessions.of(user)));
  const all = [...byUser].flatMap(([user, watches]) => watches.map((watch) => ({ user, watch })));
  const connections = await pace.map(all, ({ user, watch }) => {
    const client = watch.client();
    const isCaller = user === principal.name && client?.clientHost === clientHost && client.clientId === clientId;
    return client === undefined || isCaller ? [] : [{ user, ...client }];
  });
  return connections.flat();
}
