import { ErrorCode } from "../../protocol/error-codes.ts";
import { apiVersions } from "../../protocol/messages/api-versions.ts";
import { route, type Route } from "../../network/request.ts";
import type { WriteRefusals } from "../histories/write-refusals.ts";

/**
 * ApiVersions, versions 0 to 5. Lists exactly the served APIs. A request of an unknown version gets a version 0
 * response with only the ApiVersions entry, so that the client can retry. No features are listed; 2.7.1 has none
 * either. From version 5 on, a client that expects another cluster or broker at this address is told to start over.
 * Source: KafkaApis.handleApiVersionsRequest, ApiVersionsRequest.getErrorResponse, KIP-511, KIP-1242.
 */
export function apiVersionsRoute(
  served: () => readonly Route[],
  self: {
    readonly clusterId: string;
    readonly brokerId: number;
    readonly refusals?: Pick<WriteRefusals, "noteSoftware">;
  },
): Route {
  return route(apiVersions, "none", (request, context) => {
    const { versions } = apiVersions.request;
    if (context.apiVersion > versions.last) {
      return {
        errorCode: ErrorCode.UNSUPPORTED_VERSION,
        apiKeys: [{ apiKey: apiVersions.key, minVersion: versions.first, maxVersion: versions.last }],
      };
    }
    if (
      context.apiVersion >= 3 &&
      !(SOFTWARE.test(request.clientSoftwareName) && SOFTWARE.test(request.clientSoftwareVersion))
    ) {
      return { errorCode: ErrorCode.INVALID_REQUEST, apiKeys: [] };
    }
    const { clusterId, nodeId } = request;
    if ((clusterId === null) !== (nodeId === -1)) return { errorCode: ErrorCode.INVALID_REQUEST, apiKeys: [] };
    if (clusterId !== null && (clusterId !== self.clusterId || nodeId !== self.brokerId))
      return { errorCode: ErrorCode.REBOOTSTRAP_REQUIRED, apiKeys: [] };
    self.refusals?.noteSoftware(context, request.clientSoftwareName);
    const apiKeys = served().map(({ api, versions: range }) => ({
      apiKey: api.key,
      minVersion: range.first,
      maxVersion: range.last,
    }));
    return { errorCode: ErrorCode.NONE, apiKeys: apiKeys.toSorted((a, b) => a.apiKey - b.apiKey) };
  });
}

const SOFTWARE = /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/;
