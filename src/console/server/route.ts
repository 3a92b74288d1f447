import { z } from "zod";
import type { ConsoleContext } from "./context.ts";

/** `signal` is aborted when the browser goes away. */
type Handler<Schema extends z.ZodObject, Result> = (
  input: z.output<Schema>,
  context: ConsoleContext,
  signal: AbortSignal,
) => Result;

interface Declaration<Schema extends z.ZodObject, Result> {
  /** One sentence for the table in docs/reference/console-api.md. */
  readonly summary: string;
  /** Path parameters, with the query of a GET or the JSON body of any other method. */
  readonly input: Schema;
  readonly handle: Handler<Schema, Result>;
}

export interface Route<Kind extends string = string, Input = unknown, Output = unknown> {
  readonly kind: Kind;
  readonly summary: string;
  readonly input: z.ZodObject;
  /** Whether `--read-only` refuses it. */
  readonly changes: boolean;
  readonly handle: (input: never, context: ConsoleContext, signal: AbortSignal) => unknown;
  /** Never set: it carries the types to the browser's client. */
  readonly types?: { readonly input: Input; readonly output: Output };
}

/** Routes by method and path below /api, such as `GET /topics/:topic`. */
export type Routes = Readonly<Record<`${"GET" | "POST" | "PUT" | "PATCH" | "DELETE"} /${string}`, Route>>;

export interface Download<Summary = unknown> {
  readonly filename: string;
  readonly body: AsyncIterable<string | Uint8Array>;
  /** What the page should know about the file. It is asked for when the body has ended. */
  readonly summary?: () => Summary;
}

export const NO_INPUT = z.object({});

/** A route that responds with JSON. Its result must be plain data: no Map, Buffer or bigint. */
export function route<Schema extends z.ZodObject, Output>(
  declaration: Declaration<Schema, Output | Promise<Output>> & { readonly changes: boolean },
): Route<"json", z.input<Schema>, Output> {
  return { kind: "json", ...declaration };
}

/** A GET route of server-sent events. The next event is asked for only when the connection has taken the last. */
export function stream<Schema extends z.ZodObject, Event>(
  declaration: Declaration<Schema, AsyncIterable<Event>>,
): Route<"stream", z.input<Schema>, Event> {
  return { kind: "stream", changes: false, ...declaration };
}

/** A GET route that the browser saves as a file. */
export function download<Schema extends z.ZodObject, Summary>(
  declaration: Declaration<Schema, Download<Summary> | Promise<Download<Summary>>>,
): Route<"download", z.input<Schema>, Summary> {
  return { kind: "download", changes: false, ...declaration };
}

export function splitKey(key: string): { readonly method: string; readonly path: string } {
  const [method = "", path = ""] = key.split(" ");
  return { method, path: `/api${path}` };
}
