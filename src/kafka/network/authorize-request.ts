import type { Decoded } from "../../codec/schema.ts";
import { runSteps, type Steps } from "../../lib/async/steps.ts";
import type { Api } from "../protocol/api.ts";
import type { ErrorCode } from "../protocol/error-codes.ts";
import { denialCode, permits, type Action } from "./authorizer.ts";
import { errorReplyInSteps } from "./error-response.ts";
import type { ItemRequirement, Reply, RequestContext, Route } from "./request.ts";

type Request = Decoded<Api["request"]>;

type Handled = Reply<Api> | Promise<Reply<Api>>;

const STEP_ITEMS = 100;

/** Enforces the route's requirement, and passes what is authorized of the request to its handler. */
export function handleAuthorized(route: Route, request: Request, context: RequestContext): Handled {
  return needsNoCheck(route, context)
    ? route.handle(request, context)
    : runSteps(handleAuthorizedInSteps(route, request, context));
}

/** The last step calls the handler. */
export function* handleAuthorizedInSteps(route: Route, request: Request, context: RequestContext): Steps<Handled> {
  const { api, requires } = route;
  if (typeof requires === "string" || needsNoCheck(route, context)) return route.handle(request, context);
  const whole = typeof requires === "function" ? requires : requires.whole;
  for (const action of whole?.(request, context.apiVersion) ?? NO_ACTIONS)
    if (!permits(context, api, action))
      return yield* errorReplyInSteps(api, request, context.apiVersion, denialCode(action));
  return typeof requires === "function"
    ? route.handle(request, context)
    : yield* handleItems(route, requires, request, context);
}

function needsNoCheck({ requires }: Route, { authorizer, principal }: RequestContext): boolean {
  return typeof requires === "string" || authorizer.isSuperUser(principal);
}

const NO_ACTIONS: readonly Action[] = [];

function* handleItems(
  route: Route,
  requires: ItemRequirement,
  request: Request,
  context: RequestContext,
): Steps<Handled> {
  const { api } = route;
  const { items: field, results } = requires;
  const allowed: unknown[] = [];
  let denied: Map<ErrorCode, unknown[]> | undefined;
  let count = 0;
  for (const item of request[field] as readonly unknown[]) {
    const action = requires.actionOf(item, request);
    if (action === undefined || permits(context, api, action)) allowed.push(item);
    else {
      const code = requires.errorFirst?.() ?? denialCode(action);
      const refused = (denied ??= new Map<ErrorCode, unknown[]>()).get(code) ?? [];
      denied.set(code, refused);
      refused.push(item);
    }
    if (++count % STEP_ITEMS === 0) yield STEP_ITEMS;
  }
  if (denied === undefined) return route.handle(request, context);

  const refusals: Reply<Api>[] = [];
  for (const [code, refused] of denied)
    refusals.push(yield* errorReplyInSteps(api, { ...request, [field]: refused }, context.apiVersion, code));
  const withRefusals = (reply: Reply<Api>): Reply<Api> => {
    // A request without a response is refused by closing its connection.
    const closing = refusals.find((refusal) => typeof refusal === "symbol");
    if (closing !== undefined || typeof reply === "symbol") return closing ?? reply;
    const parts = [reply, ...refusals].map((part) => (part as Request)[results]);
    return { ...reply, [results]: parts.reduce((all: unknown[], part) => all.concat(part), []) };
  };
  const reply = route.handle({ ...request, [field]: allowed }, context);
  return reply instanceof Promise ? reply.then(withRefusals) : withRefusals(reply);
}
