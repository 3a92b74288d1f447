import { errorCode } from "../lib/error.ts";
import type { Forms, Identity } from "../schemas/jobs.ts";
import { resolveReferences } from "../schemas/references.ts";
import type { SchemaFormat, SchemaSource, Strictness } from "../schemas/types.ts";
import type { SchemaWorker } from "../schemas/worker.ts";
import { hasDefaultsOrOverrides, hasInlineTags, propertyOf, reservedReasons, unlessEmpty } from "./core/annotations.ts";
import { contextOf, qualified } from "./core/contexts.ts";
import { ApiCode, ApiError } from "./core/errors.ts";
import type { Content, Version } from "./core/model.ts";
import { namesakes, requireVersions, visible, type VersionName, type Visibility } from "./core/queries.ts";
import {
  addVersion,
  findVersion,
  LATEST,
  latestOf,
  Likeness,
  nextAnnotations,
  pinReferences,
  type Candidate,
} from "./core/registration.ts";
import type { RegistryState } from "./core/state.ts";
import type { Store } from "./store/store.ts";

/** A schema as a client sends it. */
export interface Submission {
  readonly subject: string;
  /** An empty text stands for the schema of the latest version. */
  readonly content: Content;
  readonly id?: number | undefined;
  readonly version?: number | undefined;
  /** By default as the subject's config says. */
  readonly normalize?: boolean | undefined;
  /** Asks for the inline tags of the latest version. */
  readonly propagatesTags?: boolean | undefined;
}

export type SchemaWork = Pick<SchemaWorker, "parse" | "identify" | "check" | "formatted" | "fieldNames">;

export type RegistryStore = Pick<Store, "state" | "read" | "write">;

/** A stored schema in one of its forms. What can't be computed, as for a schema that can't be parsed, is missing. */
interface Form {
  readonly text?: string;
  readonly identity?: string | undefined;
}

type Located = Pick<Version, "subject" | "content">;

/** The operations that need a schema parsed. The others are pure functions of the store's state. */
export class Registry {
  readonly store: RegistryStore;
  readonly #work: SchemaWork;
  /** Of stored schemas, from their first use on. */
  readonly #forms = { canonical: new WeakMap<Content, Form>(), normalized: new WeakMap<Content, Form>() };

  constructor(store: RegistryStore, work: SchemaWork) {
    this.store = store;
    this.#work = work;
  }

  async register(given: Submission): Promise<Version> {
    // Producers register their schema at every start. That must work without the cluster, and not wait for writes.
    const known = await this.store.read((state) => this.#find(state, toRegister(state, given), "live"));
    if (known !== undefined) return known;
    let passed: string | undefined;
    return this.store.write(async (state) => {
      const submission = toRegister(state, given);
      const { subject } = submission;
      const isImport = state.mode(subject) === "IMPORT";
      const candidate = await this.#examine(state, submission, !isImport && given.content.text !== "");
      const found = findVersion(state, candidate, "live");
      if (found !== undefined) return { changes: [], result: found };
      const latest = latestOf(state, subject);
      if (given.propagatesTags === true && latest !== undefined && hasInlineTags(latest.content))
        throw new ApiError(
          "invalidSchema",
          `propagateSchemaTags: not supported, and version ${latest.version} has tags. Write them into the schema, and leave it out.`,
        );
      const decision = addVersion(state, candidate);
      if (isImport) return decision;
      const config = state.config(subject);
      const earlier = visible(state.versions(subject), "live");
      // A slow check that was repeated after every write to another subject might never get its turn.
      const basis = JSON.stringify([subject, config, earlier.map(({ id }) => id), candidate.content.references]);
      const reasons = basis === passed ? [] : await this.#reasons(state, decision.result, earlier);
      if (reasons.length > 0)
        throw new ApiError(
          "incompatible",
          "Schema being registered is incompatible with an earlier schema for " +
            `subject "${subject}" (${config.compatibilityLevel}): ${reasons.join("; ")}`,
        );
      passed = basis;
      return decision;
    });
  }

  lookUp(given: Submission, visibility: Visibility): Promise<Version> {
    const { metadata, ruleSet } = given.content;
    const content = { ...given.content, metadata: unlessEmpty(metadata), ruleSet: unlessEmpty(ruleSet) };
    const version = given.version === LATEST ? undefined : given.version;
    return this.store.read(async (state) => {
      const wanted = state.dealiased(given.subject);
      for (const subject of namesakes(state, wanted)) {
        if (visible(state.versions(subject), visibility).length === 0) continue;
        const submission = { ...given, subject, content, version };
        const search = async (): Promise<Version | undefined> => {
          const variants = [
            submission,
            ...(hasDefaultsOrOverrides(state.config(subject)) ? [toRegister(state, submission)] : []),
            // Confluent's community edition stores a schema without the rules that it was sent with.
            ...(content.ruleSet === undefined ? [] : [{ ...submission, content: { ...content, ruleSet: undefined } }]),
          ];
          let found: Version | undefined;
          for (const variant of variants) found ??= await this.#find(state, variant, visibility);
          return found;
        };
        // The schema's references may not exist in another context.
        const found = await (subject === wanted ? search() : search().catch(ignoreInvalidSchema));
        if (found !== undefined) return found;
      }
      const hasMap = requireVersions(state, wanted, visibility).some(
        ({ content: { type, text } }) => type === "PROTOBUF" && /\bmap(?:<|_entry)/.test(text),
      );
      const advice = hasMap
        ? " If a map is declared before a nested message, this producer may number the messages differently. " +
          "For Java with normalize.schemas=true, register the .proto file once, as with odradek schemas register. " +
          "Let any other producer register its own schema once. See docs/develop/schemas.md#message-indexes."
        : "";
      throw new ApiError("schemaNotFound", `Schema not found in subject '${wanted}'.${advice}`);
    });
  }

  /** Why the schema may not follow one version or, without a `name`, those that the subject's level asks for. */
  check(given: Submission, name: VersionName | undefined): Promise<string[]> {
    return this.store.read(async (state) => {
      const submission = toRegister(state, given);
      const { subject } = submission;
      const live = visible(state.versions(subject), "live");
      const earlier = name === "latest" ? live.slice(-1) : live.filter(({ version }) => version === (name ?? version));
      if (typeof name === "number" && earlier.length === 0)
        throw new ApiError("versionNotFound", `Version ${name} of subject '${subject}' not found.`);
      const { content } = await this.#parse(state, submission, given.content.text !== "");
      return this.#reasons(
        state,
        { subject, content: { ...content, ...nextAnnotations(state, subject, content) } },
        earlier,
      );
    });
  }

  async formatted(version: Version, format: SchemaFormat | undefined): Promise<string> {
    const { type, text } = version.content;
    if (format === undefined || type !== (format === "resolved" ? "AVRO" : "PROTOBUF")) return text;
    return this.#work.formatted(await sourceOf(this.store.state, version), format);
  }

  async #find(state: RegistryState, submission: Submission, visibility: Visibility): Promise<Version | undefined> {
    const { subject, content, id, version, normalize } = submission;
    const references = pinReferences(state, subject, content.references, "all");
    // The same text has other message indexes for a writer that does not count its map entries.
    const isVerbatim = (stored: Content): boolean =>
      stored.text === content.text &&
      stored.references.length === references.length &&
      !(normalize === true && content.type === "PROTOBUF" && content.text.includes("map_entry"));
    const likeness = (stored: Content): number => (isVerbatim(stored) ? Likeness.text : Likeness.none);
    return (
      findVersion(state, { subject, id, version, content: { ...content, references }, likeness }, "live") ??
      (state.versions(subject).length === 0
        ? undefined
        : findVersion(state, await this.#examine(state, submission, false), visibility))
    );
  }

  async #parse(
    state: RegistryState,
    submission: Submission,
    isNew: boolean,
  ): Promise<{ content: Content; source: SchemaSource; formName: keyof Forms }> {
    const { subject, content: given } = submission;
    const config = state.config(subject);
    const isNormalized = (submission.normalize ?? config.normalize) === true;
    // Many schemas in use have invalid Avro defaults, so only normalization asks for valid ones.
    const validation = config.validateNewSchemas === false ? "lenient" : isNormalized ? "strict" : "new";
    const strictness: Strictness = isNew ? validation : "stored";
    const referable = isNew && validation !== "lenient" ? "live" : "all";
    const content = { ...given, references: pinReferences(state, subject, given.references, referable) };
    // A writer knows nothing of the config, so only its own parameter says how it counts.
    const source = { ...(await sourceOf(state, { subject, content })), skipsMapEntries: submission.normalize === true };
    const formName = isNormalized ? "normalized" : "canonical";
    const forms = await this.#work.parse(source, strictness);
    return { content: { ...content, text: forms[formName] }, source, formName };
  }

  async #examine(state: RegistryState, submission: Submission, isNew: boolean): Promise<Candidate> {
    const { subject, id, version } = submission;
    const { content, source, formName } = await this.#parse(state, submission, isNew);
    const holder = [...state.withId(id ?? -1, contextOf(subject))].slice(0, 1);
    const others = [...state.versions(subject), ...holder].filter((one) => one.content.type === content.type);
    const forms = this.#forms[formName];
    for (const stored of others)
      if (!forms.has(stored.content))
        forms.set(stored.content, (await this.#formOf(state, stored, formName).catch(ignoreInvalidSchema)) ?? {});
    const identity = others.length === 0 ? undefined : await this.#identify(source, formName);
    const likeness = (stored: Content): number => {
      const form = forms.get(stored);
      if (stored.text === content.text || form?.text === content.text) return Likeness.text;
      if (identity === undefined) return Likeness.none;
      if (form?.identity === identity.whole) return Likeness.identity;
      return form?.identity === identity.reduced ? Likeness.reduced : Likeness.none;
    };
    return { subject, id, version, content, likeness };
  }

  async #formOf(state: RegistryState, stored: Version, formName: keyof Forms): Promise<Form> {
    const source = await sourceOf(state, stored);
    const text = (await this.#work.parse(source, "stored"))[formName];
    const identity = await this.#identify(source, formName);
    // An equal text is held only once.
    return { text: text === source.text ? source.text : text, identity: identity?.whole };
  }

  /** Undefined if it exceeds the worker's limits. The schema is then still found by its text. */
  #identify(source: SchemaSource, formName: keyof Forms): Promise<Identity | undefined> {
    return this.#work.identify(source, formName === "normalized").catch(ignoreInvalidSchema);
  }

  async #reasons(state: RegistryState, added: Located, versions: readonly Version[]): Promise<string[]> {
    const { subject, content } = added;
    const {
      compatibilityLevel: level,
      compatibilityPolicy,
      compatibilityGroup: group,
      validateFields,
    } = state.config(subject);
    const reasons =
      validateFields === true
        ? reservedReasons(content, await this.#work.fieldNames(await sourceOf(state, added)), versions.at(-1)?.content)
        : [];
    const earlier = versions.filter((one) => !group || propertyOf(one.content, group) === propertyOf(content, group));
    if (level === "NONE" || earlier.length === 0) return reasons;
    const sources = [];
    for (const stored of level.endsWith("_TRANSITIVE") ? earlier : earlier.slice(-1)) {
      // A version whose references are gone can't be compared, and must not block its subject.
      const source = await sourceOf(state, stored).catch(ignoreInvalidSchema);
      if (source !== undefined) sources.push({ version: stored.version, source });
    }
    return [...reasons, ...(await this.#work.check(level, await sourceOf(state, added), sources, compatibilityPolicy))];
  }
}

/** With the subject that an alias stands for, and with what the latest version and the config fill in. */
function toRegister(state: RegistryState, given: Submission): Submission {
  const subject = state.dealiased(given.subject);
  const isAnnotated = hasDefaultsOrOverrides(state.config(subject)) && state.mode(subject) !== "IMPORT";
  const { metadata, ruleSet } = isAnnotated ? nextAnnotations(state, subject, given.content) : given.content;
  const schema = given.content.text === "" ? latestOf(state, subject)?.content : given.content;
  if (schema === undefined)
    throw new ApiError(
      "invalidSchema",
      `schema: missing or empty, and subject '${subject}' has no version to take it from.`,
    );
  const { type, text, references } = schema;
  return { ...given, subject, content: { type, text, references, metadata, ruleSet } };
}

function ignoreInvalidSchema(error: unknown): undefined {
  if (errorCode(error) === "ERR_SCHEMA" || (error instanceof ApiError && error.apiCode === ApiCode.invalidSchema))
    return undefined;
  throw error;
}

async function sourceOf(state: RegistryState, located: Located): Promise<SchemaSource> {
  const referencesOf = ({ subject, content }: Located) => content.references.map((one) => qualified(subject, one));
  const { type, text } = located.content;
  const dependencies = await resolveReferences(type, referencesOf(located), ({ subject, version }) => {
    const found = state.version(subject, version);
    return found && { text: found.content.text, references: referencesOf(found) };
  });
  return { type, text, dependencies };
}
