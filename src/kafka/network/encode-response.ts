import type { Input } from "../../codec/schema.ts";
import type { Chunk } from "../../host/file-range.ts";
import type { Steps } from "../../lib/async/steps.ts";
import type { Api } from "../protocol/api.ts";
import { encodeDeferredFrame, encodeFrameInSteps } from "../protocol/frame.ts";
import { responseHeader, responseHeaderVersion } from "../protocol/header.ts";

/** A response's deferred bytes are always file ranges. */
export function encodeResponse(
  api: Api,
  version: number,
  correlationId: number,
  body: Input<Api["response"]>,
): readonly Chunk[] {
  return encodeDeferredFrame(
    { schema: responseHeader, version: responseHeaderVersion(api, version), value: { correlationId } },
    { schema: api.response, version, value: body },
  ) as readonly Chunk[];
}

export function encodeResponseInSteps(
  ...[api, version, correlationId, body]: Parameters<typeof encodeResponse>
): Steps<readonly Chunk[]> {
  return encodeFrameInSteps(
    { schema: responseHeader, version: responseHeaderVersion(api, version), value: { correlationId } },
    { schema: api.response, version, value: body },
  ) as Steps<readonly Chunk[]>;
}
