import { onGroup } from "../../network/authorizer.ts";
import { missingFeatureMessage } from "../../network/missing-features.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { shareGroupHeartbeat } from "../../protocol/messages/share-groups.ts";
import { streamsGroupHeartbeat } from "../../protocol/messages/streams-group-heartbeat.ts";

/**
 * ShareGroupHeartbeat 1 and StreamsGroupHeartbeat 0 to 1 get UNSUPPORTED_VERSION, as from a Kafka 4 broker with these
 * features turned off. They are advertised because a client would not send them otherwise, and the broker could not log
 * why that client fails.
 */
export function refusedHeartbeatRoutes(): Route[] {
  const refused = [
    [shareGroupHeartbeat, "shareGroups"],
    [streamsGroupHeartbeat, "streamsGroups"],
  ] as const;
  return refused.map(([api, feature]) =>
    route(
      api,
      ({ groupId }) => [onGroup("Read", groupId)],
      ({ groupId }, context) => {
        context.missingFeatures?.report(feature, context, { request: api.name, group: groupId });
        return {
          errorCode: ErrorCode.UNSUPPORTED_VERSION,
          errorMessage: missingFeatureMessage(feature),
          memberId: "",
          memberEpoch: 0,
          heartbeatIntervalMs: 0,
        };
      },
    ),
  );
}
