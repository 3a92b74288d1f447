import type { Input } from "../../codec/schema.ts";
import type { Steps } from "../../lib/steps.ts";
import type { Api } from "../protocol/api.ts";
import { encodeFrame, encodeFrameInSteps } from "../protocol/frame.ts";
import { responseHeader, responseHeaderVersion } from "../protocol/header.ts";

export function encodeResponse(
  api: Api,
  version: number,
  correlationId: number,
  body: Input<Api["response"]>,
): readonly Buffer[] {
  return encodeFrame(
    { schema: responseHeader, version: responseHeaderVersion(api, version), value: { correlationId } },
    { schema: api.response, version, value: body },
  );
}

export function encodeResponseInSteps(
  ...[api, version, correlationId, body]: Parameters<typeof encodeResponse>
): Steps<readonly Buffer[]> {
  return encodeFrameInSteps(
    { schema: responseHeader, version: responseHeaderVersion(api, version), value: { correlationId } },
    { schema: api.response, version, value: body },
  );
}
