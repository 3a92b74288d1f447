import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { shareAcknowledge } from "../../protocol/messages/share-fetch.ts";
import {
  acknowledgeAll,
  byTopicId,
  memberOf,
  namedPartitions,
  refusedResponse,
  requiredActions,
} from "../share-fetch/session-request.ts";
import { ShareView, type ShareServices } from "../share-fetch/share-view.ts";

/** ShareAcknowledge, versions 1 and 2. Version 2 can renew locks. Source: KafkaApis.handleShareAcknowledgeRequest at 4.4.0. */
export function shareAcknowledgeRoute(services: ShareServices): Route {
  return route(shareAcknowledge, requiredActions, async (request, context) => {
    const member = memberOf(request);
    if ("error" in member) return refusedResponse(member);
    const session = services.sessions.resume(member, request.shareSessionEpoch);
    if ("error" in session) return refusedResponse(session);
    const view = new ShareView(services, shareAcknowledge, context);
    const results = await acknowledgeAll(view, session, request, await namedPartitions(view, request));
    const responses = await byTopicId(context.pace, results, (result) => ({
      partitionIndex: result.partition,
      errorCode: result.errorCode,
      errorMessage: result.errorMessage,
      currentLeader: view.leaderAfter(result.errorCode, result),
    }));
    const acquisitionLockTimeoutMs = services.settingsOf(member.groupId).lockDurationMs;
    return { errorCode: ErrorCode.NONE, acquisitionLockTimeoutMs, responses, nodeEndpoints: view.nodeEndpoints };
  });
}
