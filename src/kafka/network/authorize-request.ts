import type { Decoded } from "../../codec/schema.ts";
import type { Api } from "../protocol/api.ts";
import type { ErrorCode } from "../protocol/error-codes.ts";
import { denialCode, permits, type Action } from "./authorizer.ts";
import { errorReply } from "./error-response.ts";
import type { ItemRequirement, Reply, RequestContext, Route } from "./request.ts";

type Request = Decoded<Api["request"]>;

/** Enforces the route's requirement, and passes what is authorized of the request to its handler. */
export function handleAuthorized(
  route: Route,
  request: Request,
  context: RequestContext,
): Reply<Api> | Promise<Reply<Api>> {
  const { api, requires } = route;
  if (typeof requires === "string" || context.authorizer.isSuperUser(context.principal))
    return route.handle(request, context);
  const whole = typeof requires === "function" ? requires : requires.whole;
  for (const action of whole?.(request, context.apiVersion) ?? NO_ACTIONS)
    if (!permits(context, api, action)) return errorReply(api, request, context.apiVersion, denialCode(action));
  return typeof requires === "function"
    ? route.handle(request, context)
    : handleItems(route, requires, request, context);
}

const NO_ACTIONS: readonly Action[] = [];

function handleItems(
  route: Route,
  requires: ItemRequirement,
  request: Request,
  context: RequestContext,
): Reply<Api> | Promise<Reply<Api>> {
  const { api } = route;
  const { items: field, results } = requires;
  const items = request[field] as readonly unknown[];
  let denied: Map<unknown, ErrorCode> | undefined;
  for (const item of items) {
    const action = requires.actionOf(item, request);
    if (action !== undefined && !permits(context, api, action))
      (denied ??= new Map()).set(item, requires.errorFirst?.() ?? denialCode(action));
  }
  if (denied === undefined) return route.handle(request, context);

  const codes = denied;
  const refusals = [...new Set(codes.values())].map((code) => {
    const refused = [...codes.keys()].filter((item) => codes.get(item) === code);
    return errorReply(api, { ...request, [field]: refused }, context.apiVersion, code);
  });
  const withRefusals = (reply: Reply<Api>): Reply<Api> => {
    // A request without a response is refused by closing its connection.
    const closing = refusals.find((refusal) => typeof refusal === "symbol");
    if (closing !== undefined || typeof reply === "symbol") return closing ?? reply;
    return { ...reply, [results]: [reply, ...refusals].flatMap((part) => (part as Request)[results]) };
  };
  const reply = route.handle({ ...request, [field]: items.filter((item) => !codes.has(item)) }, context);
  return reply instanceof Promise ? reply.then(withRefusals) : withRefusals(reply);
}
