import type { HonoRequest } from "hono";
import { SCHEMA_FORMATS, type SchemaFormat } from "../../schemas/types.ts";
import { contextOf, DEFAULT_CONTEXT, GLOBAL_SCOPE, inContext, plainSubject } from "../core/contexts.ts";
import { ApiError } from "../core/errors.ts";
import type { Scope } from "../core/model.ts";
import type { Visibility } from "../core/queries.ts";
import { countOf, flagOf, subjectOf } from "./input.ts";

/** What a request's path and query say. Every path may begin with `/contexts/CONTEXT`. */

/** Of Confluent's associations. */
const UNSUPPORTED = ["resourceType", "associationType", "lifecycle"];

export const param = (request: HonoRequest, name: string): string => request.param(name) ?? "";
export const flag = (request: HonoRequest, name: string): boolean => flagOf(name, request.query(name)) ?? false;

/** Runs before a request has any effect. */
export function checkParameters(request: HonoRequest): void {
  if (!request.url.includes("?")) return;
  const name = UNSUPPORTED.find((one) => request.query(one));
  if (name !== undefined) throw new ApiError("badRequest", `The parameter ${name} is not supported: leave it out.`);
}

export function context(request: HonoRequest): string {
  const name = param(request, "context").replace(/^:?\.?|:$/g, "");
  if (name.includes(":")) throw new ApiError("badRequest", "A context's name has no colon.");
  return name === "" ? DEFAULT_CONTEXT : contextOf(subjectOf(`:.${name}:`));
}

export function subject(request: HonoRequest): string {
  const name = subjectOf(inContext(context(request), param(request, "subject")));
  if (!name.startsWith(GLOBAL_SCOPE)) return name;
  throw new ApiError("invalidSubject", `${GLOBAL_SCOPE} has only a config and a mode: use another context.`);
}

export function scope(request: HonoRequest): Scope {
  const name = plainSubject(inContext(context(request), param(request, "subject")));
  return name === "" || name === "__GLOBAL" ? null : subjectOf(name);
}

/** The subject or context that an id belongs to. Empty if the request names none. */
export function idScope(request: HonoRequest): string {
  return plainSubject(inContext(context(request), request.query("subject") ?? ""));
}

export function namesScope(request: HonoRequest): boolean {
  return (request.query("subject") ?? request.param("context")) !== undefined;
}

/** `:*:` stands for all contexts. */
export function prefix(request: HonoRequest, fallback: string): string {
  const given = request.query("subjectPrefix") ?? (request.param("context") === undefined ? fallback : "");
  return given.startsWith(":*:") ? given : plainSubject(inContext(context(request), given));
}

export function visibility(request: HonoRequest): Visibility {
  return flag(request, "deletedOnly") ? "deleted" : flag(request, "deleted") ? "all" : "live";
}

export function page<T>(request: HonoRequest, items: readonly T[], sizeMax = Infinity): T[] {
  const offset = countOf("offset", request.query("offset")) ?? 0;
  return items.slice(offset, offset + Math.min(countOf("limit", request.query("limit")) || sizeMax, sizeMax));
}

export function format(request: HonoRequest): SchemaFormat | undefined {
  return choice(request, "format", SCHEMA_FORMATS);
}

export function qualifiesReferences(request: HonoRequest): boolean {
  return choice(request, "referenceFormat", ["qualified"]) !== undefined;
}

/** As in Confluent's registry, an unknown value is the default, so that later clients work. */
function choice<T extends string>(request: HonoRequest, name: string, values: readonly T[]): T | undefined {
  return values.find((one) => one === request.query(name)?.trim().toLowerCase());
}
