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
  /** Further instances of the same registry, for when one does not serve. */
  readonly otherUrls?: readonly string[] | undefined;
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

interface Deletion {
  readonly permanent?: boolean | undefined;
}

export class RegistryError extends OperationalError {
  /** Undefined if the registry did not respond. */
  readonly status: number | undefined;

  constructor(status: number | undefined, message: string) {
    super("ERR_SCHEMA_REGISTRY", message);
    this.status = status;
  }

  /** Whether the registry serves nothing now, as opposed to lacking or refusing what was asked for. */
  get isOutage(): boolean {
    const { status } = this;
    return status === undefined || status >= 500 || [401, 408, 429].includes(status);
  }
}

const CONTEXT_PATH = /\/contexts\/:?\.?([^/:]*):?\/?$/;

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

const OBJECT: Shape<object> = (json) => (typeof json === "object" && json !== null ? json : undefined);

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
  /** In the order in which they are tried. One that fails goes to the end. */
  #urls: readonly string[];

  constructor(address: RegistryAddress, send: HttpSend, timeoutMs = 10_000) {
    this.#address = address;
    this.#urls = [address.url, ...(address.otherUrls ?? [])];
    this.#send = send;
    this.#timeoutMs = timeoutMs;
  }

  get url(): string {
    return this.#address.url;
  }

  async subjects(): Promise<string[]> {
    return (await this.#call("/subjects", listOf<string>("string"))).toSorted();
  }

  versions(subject: string, includesDeleted = false): Promise<number[]> {
    return this.#call(`${pathOf(subject)}/versions${includesDeleted ? "?deleted=true" : ""}`, listOf<number>("number"));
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

  /** The subjects that have or had this id, in the context that `byId` would choose. */
  async subjectsOf(id: number, subject: string): Promise<string[]> {
    const [path, names] = [`/schemas/ids/${id}/subjects?deleted=true`, listOf<string>("string")];
    const expected = await this.#call(`${path}&subject=${encodeURIComponent(subject)}`, names).catch(ignoreNotFound);
    return expected ?? this.#call(path, names);
  }

  /**
   * Contexts may share a GUID although their references differ. The URL's context comes first, and then the one where
   * `subject` has the schema.
   */
  async byGuid(guid: string, subject?: string): Promise<{ readonly id: number; readonly source: SchemaSource }> {
    const own = CONTEXT_PATH.exec(this.url)?.[1];
    const [url = this.url, ...otherUrls] = this.#urls.map((one) => one.replace(CONTEXT_PATH, ""));
    const root = new RegistryClient({ ...this.#address, url, otherUrls }, this.#send, this.#timeoutMs);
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

  /** The subject's own level, or else its context's or the registry's. Without a subject, the registry's. */
  async level(subject?: string): Promise<CompatibilityLevel> {
    if (subject === undefined) return levelIn(await this.#call("/config", OBJECT)) ?? "BACKWARD";
    const config = await this.#call(`/config/${encodeURIComponent(subject)}?defaultToGlobal=true`, OBJECT).catch(
      ignoreNotFound,
    );
    return levelIn(config) ?? this.level();
  }

  /** Undefined if the subject has no config of its own, and so inherits its level. */
  async ownLevel(subject: string): Promise<CompatibilityLevel | undefined> {
    return levelIn(await this.#call(configPathOf(subject), OBJECT).catch(ignoreNotFound));
  }

  /** Without a subject, sets the registry's level. The subject need not exist yet. */
  async setLevel(subject: string | undefined, level: CompatibilityLevel): Promise<void> {
    await this.#request("PUT", configPathOf(subject), OBJECT, { compatibility: level });
  }

  /** Lets the subject inherit its level again. Without a subject, restores the registry's default. */
  async unsetLevel(subject: string | undefined): Promise<void> {
    const path = configPathOf(subject);
    const config = await this.#call(path, OBJECT).catch(ignoreNotFound);
    if (config === undefined) return;
    // DELETE would also remove settings such as an alias.
    const hasOtherSettings = Object.keys(config).some((key) => key !== "compatibilityLevel");
    if (hasOtherSettings) await this.#request("PUT", path, OBJECT, { compatibility: null });
    else await this.#request("DELETE", path, fields);
  }

  /** Resolves with the deleted versions. After a soft deletion, records that use them can still be decoded. */
  async deleteSubject(subject: string, { permanent = false }: Deletion = {}): Promise<number[]> {
    return this.#delete(`/subjects/${segmentOf(subject)}`, listOf<number>("number"), permanent);
  }

  /** Resolves with the number of the deleted version. */
  async deleteVersion(
    subject: string,
    version: number | "latest",
    { permanent = false }: Deletion = {},
  ): Promise<number> {
    const path = `/subjects/${segmentOf(subject)}/versions`;
    // After the soft step, "latest" could mean another version.
    const number = version === "latest" ? (await this.version(subject, version)).version : version;
    return this.#delete(`${path}/${number}`, (json) => (typeof json === "number" ? json : undefined), permanent);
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

  /** The subject's version that has this schema, if one has. */
  versionWith(subject: string, schema: Schema): Promise<SubjectVersion | undefined> {
    return this.#call(pathOf(subject), VERSION, schema).catch(ignoreNotFound);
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

  /** A registry deletes permanently only what is soft-deleted, so a permanent deletion takes both steps. */
  async #delete<T>(path: string, shape: Shape<T>, permanent: boolean): Promise<T> {
    const soft = this.#request("DELETE", path, shape);
    if (!permanent) return soft;
    await soft.catch(ignoreNotFound);
    return this.#request("DELETE", `${path}?permanent=true`, shape);
  }

  #call<T>(path: string, shape: Shape<T>, body?: Schema): Promise<T> {
    return this.#request(body === undefined ? "GET" : "POST", path, shape, body);
  }

  async #request<T>(method: string, path: string, shape: Shape<T>, body?: object): Promise<T> {
    const failures: RegistryError[] = [];
    for (const url of this.#urls) {
      try {
        return await this.#requestAt(url, method, path, shape, body);
      } catch (error) {
        if (!(error instanceof RegistryError) || !error.isOutage) throw error;
        failures.push(error);
        this.#urls = [...this.#urls.filter((other) => other !== url), url];
      }
    }
    throw new RegistryError(failures.at(-1)?.status, failures.map(({ message }) => message).join("; "));
  }

  async #requestAt<T>(url: string, method: string, path: string, shape: Shape<T>, body?: object): Promise<T> {
    const { ca, login } = this.#address;
    const response = await this.#send({
      url: url.replace(/\/$/, "") + path,
      method,
      headers: {
        accept: "application/vnd.schemaregistry.v1+json, application/json",
        ...(body !== undefined && { "content-type": "application/vnd.schemaregistry.v1+json" }),
        ...(login !== undefined && { authorization: `Basic ${Buffer.from(login).toString("base64")}` }),
      },
      body: body && JSON.stringify(body),
      ca,
      timeoutMs: this.#timeoutMs,
    }).catch((error: unknown) => {
      const problem = `cannot reach the schema registry at ${url}: ${toError(error).message}`;
      throw new RegistryError(undefined, `${problem}. Check the URL, and that the registry is running`);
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

function configPathOf(subject: string | undefined): string {
  return subject === undefined ? "/config" : `/config/${segmentOf(subject)}`;
}

/** Refuses the names that vanish from a path, because a change would then apply to something else. */
function segmentOf(subject: string): string {
  if (["", ".", ".."].includes(subject)) throw new RegistryError(422, `"${subject}" is not the name of a subject`);
  return encodeURIComponent(subject);
}

function levelIn(config: unknown): CompatibilityLevel | undefined {
  return COMPATIBILITY_LEVELS.find((one) => one === fields(config)["compatibilityLevel"]);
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
