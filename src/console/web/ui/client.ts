import type { routes } from "../../routes/index.ts";
import type { DownloadOutcome } from "../../server/download-outcomes.ts";
import type { ErrorBody, FieldProblems } from "../../server/errors.ts";
import { BASE_PATH } from "./base-path.ts";
import { language } from "./preferences.ts";
import { withStorage } from "./storage.ts";

type Api = typeof routes;
export type KeyOf<Kind> = { [Key in keyof Api]: Api[Key]["kind"] extends Kind ? Key : never }[keyof Api];
export type InputOf<Key extends keyof Api> = NonNullable<Api[Key]["types"]>["input"];
export type OutputOf<Key extends keyof Api> = NonNullable<Api[Key]["types"]>["output"];

export class ApiError extends Error {
  readonly code: string;
  readonly fields: FieldProblems | undefined;
  /** Whether it was a change, which may have been made all the same. */
  readonly mayBeDone: boolean;
  /** Whether what was asked for does not exist. */
  readonly isMissing: boolean;

  constructor({ code, message, fields }: ErrorBody["error"] | ApiError, { mayBeDone = false, isMissing = false } = {}) {
    super(message);
    this.code = code;
    this.fields = fields;
    this.mayBeDone = mayBeDone;
    this.isMissing = isMissing;
  }
}

/** The code of a request that got no response from the console's server. */
export const OFFLINE = "ERR_OFFLINE";

/** A response was lost, or a broker failed after it had begun. A proxy's own errors have the form HTTP_504. */
const UNCERTAIN = new RegExp(
  `^(?:${OFFLINE}|HTTP_5..|ETIMEDOUT|ECONNRESET|ECONNABORTED|EPIPE|REQUEST_TIMED_OUT|NETWORK_EXCEPTION|` +
    "NOT_LEADER_OR_FOLLOWER|NOT_ENOUGH_REPLICAS_AFTER_APPEND|KAFKA_STORAGE_ERROR|UNKNOWN_SERVER_ERROR)$",
);

const asText = (value: unknown): string => (typeof value === "string" ? value : JSON.stringify(value));

function requestOf(key: string, input: unknown): { method: string; url: string; body?: string } {
  const [method = "", pattern = ""] = key.split(" ");
  const rest = new Map(Object.entries(input as object).filter(([, value]) => value !== undefined));
  const path = pattern.replace(/:(\w+)/g, (_, name: string) => {
    const value = asText(rest.get(name));
    rest.delete(name);
    return encodeURIComponent(value);
  });
  if (method !== "GET") return { method, url: `/api${path}`, body: JSON.stringify(Object.fromEntries(rest)) };
  const query = new URLSearchParams([...rest].map(([name, value]) => [name, asText(value)])).toString();
  return { method, url: `/api${path}${query === "" ? "" : `?${query}`}` };
}

/** The origin's storage shares the session with other tabs. Where it is blocked, the session lasts until a reload. */
const SESSION_KEY = `odradek.session${BASE_PATH}`;
let unstoredSession = "";

function currentSession(): string {
  return unstoredSession || (withStorage((storage) => storage.getItem(SESSION_KEY)) ?? "");
}

async function send(key: string, input: unknown, signal?: AbortSignal, headers = {}): Promise<Response> {
  const { url, ...request } = requestOf(key, input);
  const response = await fetch(BASE_PATH + url, {
    ...request,
    headers: {
      "content-type": "application/json",
      "accept-language": language.get(),
      "odradek-session": currentSession(),
      ...headers,
    },
    signal: signal ?? null,
  }).catch((error: unknown) => {
    throw signal?.aborted === true ? error : new ApiError({ code: OFFLINE, message: String(error) });
  });
  if (response.ok) return response;
  // A proxy's errors are not JSON.
  const body = (await response.json().catch(() => undefined)) as Partial<ErrorBody> | undefined;
  if (body?.error === undefined) throw new ApiError({ code: `HTTP_${response.status}`, message: response.statusText });
  throw new ApiError(body.error, { isMissing: response.status === 404 });
}

/** Calls a route. Rejects with an ApiError. */
export async function api<Key extends KeyOf<"json">>(
  key: Key,
  input: InputOf<Key>,
  signal?: AbortSignal,
): Promise<OutputOf<Key>> {
  return (await json(key, input, signal)) as OutputOf<Key>;
}

/** Like `api`, for a route that changes the cluster. */
export function change<Key extends KeyOf<"json">>(key: Key, input: InputOf<Key>): Promise<OutputOf<Key>> {
  return api(key, input).catch((error: unknown) => {
    throw error instanceof ApiError && UNCERTAIN.test(error.code) ? new ApiError(error, { mayBeDone: true }) : error;
  });
}

async function json(key: string, input: unknown, signal?: AbortSignal): Promise<unknown> {
  return (await send(key, input, signal)).json().catch((error: unknown) => {
    throw signal?.aborted === true ? error : new ApiError({ code: OFFLINE, message: String(error) });
  });
}

/** Exchanges the token for a session. */
export async function signIn(token: string): Promise<void> {
  const headers = { authorization: `Bearer ${token.replace(/[^!-~]/g, "")}` };
  const { session } = (await (await send("POST /sign-in", {}, undefined, headers)).json()) as { session: string };
  const isStored = withStorage((storage) => {
    storage.setItem(SESSION_KEY, session);
    return true;
  });
  unstoredSession = isStored === true ? "" : session;
}

export function isSignedIn(): boolean {
  return currentSession() !== "";
}

/** The reload drops all that the page holds. */
export async function signOut(): Promise<void> {
  try {
    await send("POST /sign-out", {});
  } finally {
    withStorage((storage) => storage.removeItem(SESSION_KEY));
    location.reload();
  }
}

const OUTCOME_EVERY_MS = 300;
/** As long as a ticket is valid. */
const START_MS_MAX = 60_000;
/** The code of a download that the browser has not begun. */
export const NOT_STARTED = "ERR_NOT_STARTED";

/**
 * The browser fetches the file itself, so that a large one goes straight to the disk, and the server says how that
 * ended. Rejects with an ApiError.
 */
export async function saveFile<Key extends KeyOf<"download">>(key: Key, input: InputOf<Key>): Promise<OutputOf<Key>> {
  const ticketed = (await json("POST /ticket", { url: downloadUrl(key, input) })) as { url: string };
  Object.assign(document.createElement("a"), { href: BASE_PATH + ticketed.url, download: "" }).click();
  for (const startMs = performance.now(); ;) {
    await new Promise((resolve) => setTimeout(resolve, OUTCOME_EVERY_MS));
    const outcome = (await json("POST /download-outcome", ticketed)) as DownloadOutcome<OutputOf<Key>>;
    if (outcome.state === "done") return outcome.summary;
    if (outcome.state === "failed") throw new ApiError(outcome.error);
    if (outcome.state === "unknown" && performance.now() - startMs > START_MS_MAX)
      throw new ApiError({ code: NOT_STARTED, message: "" });
  }
}

export function downloadUrl<Key extends KeyOf<"download">>(key: Key, input: InputOf<Key>): string {
  return requestOf(key, input).url;
}

/** Resolves at the stream's end. Rejects with an ApiError if the route fails, and otherwise if it is cut off. */
export async function readEvents(
  key: string,
  input: unknown,
  signal: AbortSignal,
  on: { open(): void; event(event: unknown): void },
): Promise<void> {
  const reader = (await send(key, input, signal)).body?.pipeThrough(new TextDecoderStream()).getReader();
  on.open();
  let rest = "";
  for (let read = await reader?.read(); read?.done === false; read = await reader?.read()) {
    const frames = (rest + read.value).split("\n\n");
    rest = frames.pop() ?? "";
    for (const frame of frames) {
      if (frame.startsWith(":") || signal.aborted) continue;
      const data: unknown = JSON.parse(frame.slice(frame.indexOf("data: ") + "data: ".length));
      if (frame.startsWith("event: end")) return;
      if (frame.startsWith("event: error")) throw new ApiError((data as ErrorBody).error);
      on.event(data);
    }
  }
  throw new Error("the stream was cut off");
}
