import type { routes } from "../../routes/index.ts";
import type { ErrorBody, FieldProblems } from "../../server/errors.ts";
import { BASE_PATH } from "./base-path.ts";
import { withStorage } from "./storage.ts";

type Api = typeof routes;
export type KeyOf<Kind> = { [Key in keyof Api]: Api[Key]["kind"] extends Kind ? Key : never }[keyof Api];
export type InputOf<Key extends keyof Api> = NonNullable<Api[Key]["types"]>["input"];
export type OutputOf<Key extends keyof Api> = NonNullable<Api[Key]["types"]>["output"];

export class ApiError extends Error {
  readonly code: string;
  readonly fields: FieldProblems | undefined;

  constructor({ code, message, fields }: ErrorBody["error"]) {
    super(message);
    this.code = code;
    this.fields = fields;
  }
}

/** The code of a request that did not reach the console's server. */
export const OFFLINE = "ERR_OFFLINE";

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

async function send(key: string, input: unknown, signal?: AbortSignal, headers = {}): Promise<Response> {
  const { url, ...request } = requestOf(key, input);
  const session = unstoredSession || (withStorage((storage) => storage.getItem(SESSION_KEY)) ?? "");
  const response = await fetch(BASE_PATH + url, {
    ...request,
    headers: { "content-type": "application/json", "odradek-session": session, ...headers },
    signal: signal ?? null,
  }).catch((error: unknown) => {
    throw signal?.aborted === true ? error : new ApiError({ code: OFFLINE, message: String(error) });
  });
  if (response.ok) return response;
  // A proxy's errors are not JSON.
  const body = (await response.json().catch(() => undefined)) as Partial<ErrorBody> | undefined;
  throw new ApiError(body?.error ?? { code: `HTTP_${response.status}`, message: response.statusText });
}

/** Calls a route. Rejects with an ApiError. */
export async function api<Key extends KeyOf<"json">>(
  key: Key,
  input: InputOf<Key>,
  signal?: AbortSignal,
): Promise<OutputOf<Key>> {
  return (await send(key, input, signal)).json() as Promise<OutputOf<Key>>;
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

/** An address of the API that works for a minute without the session's header. */
export async function withTicket(url: string): Promise<string> {
  return BASE_PATH + ((await (await send("POST /ticket", { url })).json()) as { url: string }).url;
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
