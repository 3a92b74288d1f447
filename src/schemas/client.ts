import { OperationalError, toError } from "../lib/error.ts";
import { resolveReferences } from "./references.ts";
import {
  COMPATIBILITY_LEVELS,
  SCHEMA_TYPES,
  type CompatibilityLevel,
  type SchemaReference,
  type SchemaSource,
  type SchemaType,
} from "./types.ts";

export interface RegistryAddress {
  /** Without credentials. */
  readonly url: string;
  /** The authorities to trust, in PEM. By default Node's own. */
  readonly ca?: string | undefined;
  /** `user:password`, for HTTP Basic authentication. */
  readonly login?: string | undefined;
}

/** Sends one request. Redirects are not followed. */
export type HttpSend = (request: {
  readonly url: string;
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | undefined;
  readonly ca: string | undefined;
  readonly timeoutMs: number;
}) => Promise<{ readonly status: number; readonly body: string }>;

export interface Schema {
  readonly schemaType: SchemaType;
  readonly schema: string;
  readonly references: readonly SchemaReference[];
}

export interface SubjectVersion extends Schema {
  readonly subject: string;
  readonly version: number;
  readonly id: number;
}

export class RegistryError extends OperationalError {
  /** Undefined if the registry did not respond. */
  readonly status: number | undefined;

  constructor(status: number | undefined, message: string) {
    super("ERR_SCHEMA_REGISTRY", message);
    this.status = status;
  }
}

/** Asks for references with their context. */
const QUALIFIED = "referenceFormat=qualified";

/** Returns undefined for a response of another shape. */
type Shape<T> = (json: unknown) => T | undefined;

function fields(json: unknown): Record<string, unknown> {
  return typeof json === "object" && json !== null ? (json as Record<string, unknown>) : {};
}

function listOf<T>(type: "string" | "number"): Shape<T[]> {
  return (json) => (Array.isArray(json) && json.every((one) => typeof one === type) ? (json as T[]) : undefined);
}

const SCHEMA: Shape<Schema> = (json) => {
  const { schema, schemaType: type = "AVRO", references: listed } = fields(json);
  const schemaType = SCHEMA_TYPES.find((one) => one === type);
  const references = (Array.isArray(listed) ? listed : [])
    .map(fields)
    .map(({ name, subject, version }) => ({ name: String(name), subject: String(subject), version: Number(version) }));
  return typeof schema === "string" && schemaType !== undefined ? { schemaType, schema, references } : undefined;
};

const VERSION: Shape<SubjectVersion> = (json) => {
  const { subject, version, id } = fields(json);
  const schema = SCHEMA(json);
  return schema && { subject: String(subject), version: Number(version), id: Number(id), ...schema };
};

/** A client of Confluent's REST API, which Odradek's registry and others serve. */
export class RegistryClient {
  readonly #address: RegistryAddress;
  readonly #send: HttpSend;
  readonly #timeoutMs: number;

  constructor(address: RegistryAddress, send: HttpSend, timeoutMs = 10_000) {
    this.#address = address;
    this.#send = send;
    this.#timeoutMs = timeoutMs;
  }

  async subjects(): Promise<string[]> {
    return (await this.#call("/subjects", listOf<string>("string"))).toSorted();
  }

  versions(subject: string): Promise<number[]> {
    return this.#call(`${pathOf(subject)}/versions`, listOf<number>("number"));
  }

  /** A version that was deleted softly is found only with `includesDeleted`. */
  version(subject: string, version: number | "latest", includesDeleted = false): Promise<SubjectVersion> {
    return this.#call(
      `${pathOf(subject)}/versions/${version}?${QUALIFIED}${includesDeleted ? "&deleted=true" : ""}`,
      VERSION,
    );
  }

  /** Each context has ids of its own. `subject` is where the id is expected, or a context as `:.name:`. */
  async byId(id: number, subject?: string): Promise<Schema> {
    const path = `/schemas/ids/${id}?${QUALIFIED}`;
    const expected =
      subject === undefined ? undefined : this.#call(`${path}&subject=${encodeURIComponent(subject)}`, SCHEMA);
    return (await expected?.catch(ignoreNotFound)) ?? this.#call(path, SCHEMA);
  }

  /**
   * Contexts may share a GUID although their references differ. The URL's context comes first, and then the one where
   * `subject` has the schema.
   */
  async byGuid(guid: string, subject?: string): Promise<{ readonly id: number; readonly source: SchemaSource }> {
    const [, url = this.#address.url, own] = /^(.*)\/contexts\/:?\.?([^/:]*):?\/?$/.exec(this.#address.url) ?? [];
    const root = new RegistryClient({ ...this.#address, url }, this.#send, this.#timeoutMs);
    const uses = await root.#call(`/schemas/guids/${guid}/ids`, (json) =>
      Array.isArray(json)
        ? json.map(fields).map(({ id, context }) => ({ id: Number(id), scope: `:${String(context)}:` }))
        : undefined,
    );
    let use = uses.find(({ scope }) => own !== undefined && scope === `:.${own}:`);
    for (const one of uses.length > 1 && subject !== undefined ? uses : []) {
      if (use !== undefined) break;
      const path = `/schemas/ids/${one.id}/subjects?deleted=true&subject=${encodeURIComponent(one.scope)}`;
      const subjects = await root.#call(path, listOf<string>("string"));
      if (subjects.some((name) => name === subject || name === `${one.scope}${subject}`)) use = one;
    }
    use ??= uses[0];
    if (use === undefined) throw new RegistryError(404, `Schema ${guid} not found.`);
    const path = `/schemas/ids/${use.id}?${QUALIFIED}&subject=${encodeURIComponent(use.scope)}`;
    return { id: use.id, source: await root.sourceOf(await root.#call(path, SCHEMA)) };
  }

  /** The subject's own level, or else its context's or the registry's. */
  async level(subject: string): Promise<CompatibilityLevel> {
    const shape = (json: unknown) => ({
      compatibilityLevel: COMPATIBILITY_LEVELS.find((one) => one === fields(json)["compatibilityLevel"]),
    });
    const own = await this.#call(`/config/${encodeURIComponent(subject)}?defaultToGlobal=true`, shape).catch(
      ignoreNotFound,
    );
    return own?.compatibilityLevel ?? (await this.#call("/config", shape)).compatibilityLevel ?? "BACKWARD";
  }

  /** Why the schema could not be registered under the subject's level. Empty if it could. */
  check(subject: string, schema: Schema): Promise<string[]> {
    const reasons: Shape<string[]> = (json) => {
      const { is_compatible: isCompatible, messages } = fields(json);
      if (typeof isCompatible !== "boolean") return undefined;
      const given = listOf<string>("string")(messages) ?? [];
      return isCompatible ? [] : given.length > 0 ? given : ["the registry gives no reason"];
    };
    return this.#call(`/compatibility${pathOf(subject)}/versions?verbose=true`, reasons, schema);
  }

  /** Resolves with the schema's id, also if it was registered before. */
  register(subject: string, schema: Schema, normalize = false): Promise<number> {
    const path = `${pathOf(subject)}/versions${normalize ? "?normalize=true" : ""}`;
    return this.#call(path, (json) => Number(fields(json)["id"]) || undefined, schema);
  }

  /** Fetches the schema's references. */
  async sourceOf({ schemaType, schema, references }: Schema): Promise<SchemaSource> {
    const dependencies = await resolveReferences(schemaType, references, async ({ subject, version }) => {
      const found = await this.version(subject, version, true).catch(ignoreNotFound);
      return found && { text: found.schema, references: found.references };
    });
    return { type: schemaType, text: schema, dependencies };
  }

  async #call<T>(path: string, shape: Shape<T>, body?: Schema): Promise<T> {
    const { url, ca, login } = this.#address;
    const response = await this.#send({
      url: url.replace(/\/$/, "") + path,
      method: body === undefined ? "GET" : "POST",
      headers: {
        accept: "application/vnd.schemaregistry.v1+json, application/json",
        ...(body !== undefined && { "content-type": "application/vnd.schemaregistry.v1+json" }),
        ...(login !== undefined && { authorization: `Basic ${Buffer.from(login).toString("base64")}` }),
      },
      body: body && JSON.stringify(body),
      ca,
      timeoutMs: this.#timeoutMs,
    }).catch((error: unknown) => {
      throw new RegistryError(undefined, `cannot reach the schema registry at ${url}: ${toError(error).message}`);
    });
    const { status } = response;
    const json = jsonOf(response.body);
    const result = shape(json);
    if (status === 200 && result !== undefined) return result;
    const { message } = fields(json);
    if (status === 401)
      throw new RegistryError(
        status,
        `the schema registry at ${url} needs a valid login: set ODRADEK_REGISTRY_LOGIN to user:password`,
      );
    if (status !== 200 && typeof message === "string") throw new RegistryError(status, message.slice(0, 4000));
    throw new RegistryError(
      undefined,
      `${url} did not respond to ${path} as a schema registry does (HTTP status ${status}). Check the URL`,
    );
  }
}

function pathOf(subject: string): string {
  return `/subjects/${encodeURIComponent(subject)}`;
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

export function ignoreNotFound(error: unknown): undefined {
  if (error instanceof RegistryError && error.status === 404) return undefined;
  throw error;
}
