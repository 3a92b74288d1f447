import type { HonoRequest } from "hono";
import { z } from "zod";
import { HttpError } from "./errors.ts";
import { problemText } from "./input-problems.ts";
import { TICKET_PARAMETER } from "./sessions.ts";

export interface Field {
  readonly name: string;
  readonly required: boolean;
  readonly isText: boolean;
}

export function fieldsOf(schema: z.ZodObject): Field[] {
  const { properties = {}, required = [] } = z.toJSONSchema(schema, { io: "input", unrepresentable: "any" });
  return Object.entries(properties).map(([name, property]) => ({
    name,
    required: required.includes(name),
    isText: typeof property === "object" && property.type === "string",
  }));
}

/** Returns a function that reads and validates a request's input. In a URL, whatever is not a string is JSON. */
export function inputReader(schema: z.ZodObject): (request: HonoRequest) => Promise<unknown> {
  const strict = schema.strict();
  const texts = new Set(fieldsOf(schema).flatMap(({ name, isText }) => (isText ? name : [])));
  const fromUrl = (values: Record<string, string | undefined>): object =>
    Object.fromEntries(
      Object.entries(values).map(([name, text]) => [name, text === undefined || texts.has(name) ? text : jsonOr(text)]),
    );
  return async (request) => {
    const { [TICKET_PARAMETER]: _ticket, ...query } = request.query();
    const given = { ...fromUrl(query), ...(await bodyOf(request)), ...fromUrl(request.param()) };
    const result = strict.safeParse(given, { reportInput: true });
    if (result.success) return result.data;
    const language = request.header("accept-language") ?? "";
    const problems = result.error.issues.slice(0, PROBLEMS_MAX).map((issue) => problemText(issue, language));
    throw new HttpError(400, "ERR_INPUT", problems.join("; "));
  };
}

const PROBLEMS_MAX = 5;

async function bodyOf(request: HonoRequest): Promise<object> {
  const text = request.method === "GET" ? "" : await request.text();
  if (text === "") return {};
  if (!/^application\/json\s*(;|$)/i.test(request.header("content-type") ?? ""))
    throw new HttpError(415, "ERR_INPUT", "send the body with Content-Type: application/json");
  const body = jsonOr(text);
  if (typeof body !== "object" || body === null || Array.isArray(body))
    throw new HttpError(400, "ERR_INPUT", "the body must be a JSON object");
  return body;
}

function jsonOr(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
