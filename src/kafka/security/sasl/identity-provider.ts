import { fileURLToPath } from "node:url";
import type { Host } from "../../../host/host.ts";
import type { HttpRequest } from "../../../host/http-client.ts";
import { Backoff, sleep } from "../../../host/wait.ts";
import { OperationalError, plainMessage, toError } from "../../../lib/error.ts";

const DOCUMENT_BYTES_MAX = 1024 * 1024;

/** Where keys or tokens come from: an http, https or file URL. */
export interface ProviderEndpoint {
  /** The config key, for messages. They leave out the URL, which may hold a secret. */
  readonly key: string;
  readonly url: string;
  readonly timeoutMs: number;
  /** The pause before the first retry. Each later one doubles. */
  readonly backoffMs: number;
  /** No retry begins later than this after the first attempt. */
  readonly retryMsMax: number;
}

export type ProviderHost = Pick<Host, "clock" | "timers" | "disk" | "http">;

export function isProviderUrl(text: string): boolean {
  const url = URL.parse(text);
  if (url === null || url.username !== "" || url.password !== "") return false;
  return url.protocol === "file:" ? url.host === "" : /^https?:$/.test(url.protocol);
}

export function isFile({ url }: ProviderEndpoint): boolean {
  return new URL(url).protocol === "file:";
}

/** Reads the endpoint's document, retrying what may be a passing failure. Rejects with ERR_IDENTITY_PROVIDER. */
export async function readEndpoint(
  host: ProviderHost,
  endpoint: ProviderEndpoint,
  post?: HttpRequest["post"],
): Promise<string> {
  const { url, timeoutMs } = endpoint;
  if (isFile(endpoint)) {
    const bytes = await host.disk.readFile(fileURLToPath(url), DOCUMENT_BYTES_MAX).catch((error: unknown) => {
      throw providerError(endpoint, plainMessage(toError(error)));
    });
    return bytes.toString();
  }
  const untilMs = host.clock.monotonicMs() + endpoint.retryMsMax;
  const backoff = new Backoff(Math.max(1, endpoint.backoffMs), Infinity);
  for (;;) {
    const pauseMs = backoff.next();
    const response = await host.http.request({ url, post, timeoutMs, bytesMax: DOCUMENT_BYTES_MAX }).catch(toError);
    if ("status" in response && response.status >= 200 && response.status < 300) return response.body.toString();
    const mayPass = !("status" in response) || response.status >= 500 || [408, 429].includes(response.status);
    if (!mayPass || host.clock.monotonicMs() + pauseMs > untilMs)
      throw providerError(endpoint, "status" in response ? `HTTP status ${response.status}` : response.message);
    await sleep(host.timers, pauseMs);
  }
}

export function providerError({ key }: ProviderEndpoint, problem: string): OperationalError {
  return new OperationalError("ERR_IDENTITY_PROVIDER", `cannot use ${key}: ${problem}`);
}
