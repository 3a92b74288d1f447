import type { HttpBindings } from "@hono/node-server";
import { Hono, type Context } from "hono";
import type { Logger } from "../../host/log.ts";
import { errorCode, isOperational, plainMessage } from "../../lib/error.ts";
import { hostHeaderCheck } from "../../lib/network/host-header.ts";
import { ApiError } from "../core/errors.ts";
import type { Access } from "../messages.ts";
import { Bodies } from "./input.ts";
import type { Logins } from "./logins.ts";
import type { Route } from "./routes.ts";

export interface AppOptions {
  readonly routes: readonly Route[];
  /** What needs no login. */
  readonly anonymous: Access;
  readonly logins: Pick<Logins, "userOf"> | undefined;
  /** Undefined accepts every name in the Host header. */
  readonly allowedHosts: readonly string[] | undefined;
  readonly topic: string;
  readonly log: Logger;
}

type Call = Context<{ Bindings: HttpBindings }>;

const HEADERS = { "content-type": "application/vnd.schemaregistry.v1+json", "x-content-type-options": "nosniff" };

/** There is no middleware, so that a look-up by id is answered without a promise. */
export function createApp(options: AppOptions): Hono<{ Bindings: HttpBindings }> {
  const { routes, anonymous, logins, allowedHosts, topic, log } = options;
  const isKnownHost = allowedHosts && hostHeaderCheck(allowedHosts);
  const bodies = new Bodies();

  const admit = ({ env }: Call, writes: boolean): void | Promise<void> => {
    const { origin, host, authorization } = env.incoming.headers;
    // Browsers send it with every write. The registry has no pages, so any origin is another site.
    if (origin !== undefined) throw new ApiError("forbidden", "The registry takes no requests from web pages.");
    if (isKnownHost?.(host) === false)
      throw new ApiError(
        "forbidden",
        "The registry does not know the host name in this address: " +
          "use its IP address, or allow the name with --allow-host (--registry-allow-host for odradek up).",
      );
    if (anonymous === "write" || (anonymous === "read" && !writes)) return undefined;
    if (logins === undefined) throw new ApiError("forbidden", "This registry is read-only.");
    return after(logins.userOf(authorization ?? ""), ({ name, mayWrite }) => {
      if (writes && !mayWrite)
        throw new ApiError("forbidden", `User ${name} may not change schemas: that needs Write on the topic ${topic}.`);
    });
  };

  const app = new Hono<{ Bindings: HttpBindings }>({ strict: false });
  for (const { method, path, writes, handle } of routes) {
    const hasBody = method === "POST" || method === "PUT";
    app.on(method, path, (call) =>
      after(admit(call, writes), () =>
        after(
          hasBody ? bodies.use(call.env.incoming, (body) => handle(call.req, body)) : handle(call.req, undefined),
          (result) =>
            result === undefined
              ? new Response(null, { status: 204 })
              : new Response(typeof result === "string" ? result : JSON.stringify(result), { headers: { ...HEADERS } }),
        ),
      ),
    );
  }
  app.notFound(() => failure(new ApiError("noRoute", "There is no such route: docs/develop/registry.md lists them.")));
  app.onError((error) => {
    if (!isOperational(error)) log.error("Registry request failed", { error });
    return failure(apiErrorOf(error));
  });
  return app;
}

function after<T, Result>(
  value: T | Promise<T>,
  use: (value: T) => Result | Promise<Result>,
): Result | Promise<Result> {
  return value instanceof Promise ? value.then(use) : use(value);
}

function apiErrorOf(error: Error): ApiError {
  if (error instanceof ApiError) return error;
  if (errorCode(error) === "ERR_SCHEMA") return new ApiError("invalidSchema", `Invalid schema: ${error.message}`);
  return new ApiError(errorCode(error) === "ERR_SCHEMA_BUSY" ? "busy" : "internal", plainMessage(error));
}

function failure({ status, apiCode, message }: ApiError): Response {
  const challenge = status === 401 && { "www-authenticate": 'Basic realm="Schema registry", charset="UTF-8"' };
  return new Response(JSON.stringify({ error_code: apiCode, message }), {
    status,
    headers: { ...HEADERS, ...challenge },
  });
}
