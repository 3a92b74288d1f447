import { onGroup } from "../../network/authorizer.ts";
import { missingFeatureMessage } from "../../network/missing-features.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { streamsGroupHeartbeat } from "../../protocol/messages/streams-group-heartbeat.ts";

/**
 * StreamsGroupHeartbeat 0 to 1 gets UNSUPPORTED_VERSION, as from a Kafka 4 broker with this feature turned off. It is
 * advertised because a client would not send it otherwise, and the broker could not log why that client fails.
 */
export function streamsGroupHeartbeatRoute(): Route {
  return route(
    streamsGroupHeartbeat,
    ({ groupId }) => [onGroup("Read", groupId)],
    ({ groupId }, context) => {
      context.missingFeatures?.report("streamsGroups", context, {
        request: streamsGroupHeartbeat.name,
        group: groupId,
      });
      return {
        errorCode: ErrorCode.UNSUPPORTED_VERSION,
        errorMessage: missingFeatureMessage("streamsGroups"),
        memberId: "",
        memberEpoch: 0,
        heartbeatIntervalMs: 0,
      };
    },
  );
}
