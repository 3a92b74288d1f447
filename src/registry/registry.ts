import { errorCode } from "../lib/error.ts";
import { resolveReferences } from "../schemas/references.ts";
import type { CompatibilityLevel, SchemaSource } from "../schemas/types.ts";
import type { SchemaWorker } from "../schemas/worker.ts";
import { ApiError } from "./core/errors.ts";
import type { Content, Version } from "./core/model.ts";
import { requireVersion, requireVersions, visible, type VersionName, type Visibility } from "./core/queries.ts";
import { addVersion, findVersion, pinReferences, type Candidate } from "./core/registration.ts";
import type { RegistryState } from "./core/state.ts";
import type { Store } from "./store/store.ts";

/** A schema as a client sends it. */
export interface Submission {
  readonly subject: string;
  readonly content: Content;
  readonly id?: number | undefined;
  readonly version?: number | undefined;
  /** By default as the subject's config says. */
  readonly normalize?: boolean | undefined;
}

export type SchemaWork = Pick<SchemaWorker, "parse" | "check" | "serialized">;

export type RegistryStore = Pick<Store, "state" | "read" | "write">;

type Forms = Awaited<ReturnType<SchemaWork["parse"]>>;

/** The operations that need a schema parsed. The others are pure functions of the store's state. */
export class Registry {
  readonly store: RegistryStore;
  readonly #work: SchemaWork;
  /** Of stored schemas, from their first use on. Null if the schema can't be parsed. */
  readonly #forms = new WeakMap<Content, Forms | null>();

  constructor(store: RegistryStore, work: SchemaWork) {
    this.store = store;
    this.#work = work;
  }

  async register(submission: Submission): Promise<Version> {
    const { subject } = submission;
    // Producers register their schema at every start. That must work without the cluster, and not wait for writes.
    const known = await this.store.read((state) => this.#find(state, submission, "live"));
    if (known !== undefined) return known;
    if (submission.content.ruleSet !== undefined)
      throw new ApiError("invalidRuleSet", "Rules can't be registered: leave out ruleSet.");
    let passed: string | undefined;
    return this.store.write(async (state) => {
      const isImport = state.mode(subject) === "IMPORT";
      const candidate = await this.#examine(state, submission, isImport ? "all" : "live", !isImport);
      const found = findVersion(state, candidate, "live");
      if (found !== undefined) return { changes: [], result: found };
      const decision = addVersion(state, candidate);
      const level = isImport ? "NONE" : state.config(subject).compatibilityLevel;
      const earlier = visible(state.versions(subject), "live");
      // A slow check that was repeated after every write to another subject might never get its turn.
      const basis = JSON.stringify([level, earlier.map(({ id }) => id), candidate.content.references]);
      const reasons = basis === passed ? [] : await this.#reasons(state, level, candidate.content, earlier);
      if (reasons.length > 0)
        throw new ApiError(
          "incompatible",
          `Schema being registered is incompatible with an earlier schema for subject "${subject}" (${level}): ${reasons.join("; ")}`,
        );
      passed = basis;
      return decision;
    });
  }

  lookUp(submission: Submission, visibility: Visibility): Promise<Version> {
    return this.store.read(async (state) => {
      requireVersions(state, submission.subject, visibility);
      const found = await this.#find(state, submission, visibility);
      if (found !== undefined) return found;
      throw new ApiError("schemaNotFound", `Schema not found in subject '${submission.subject}'.`);
    });
  }

  /** Why the schema may not follow one version or, without a `name`, those that the subject's level asks for. */
  check(submission: Submission, name: VersionName | undefined): Promise<string[]> {
    const { subject } = submission;
    return this.store.read(async (state) => {
      const live = visible(state.versions(subject), "live");
      const earlier =
        typeof name === "number" ? [requireVersion(state, subject, name, "live")] : name ? live.slice(-1) : live;
      const { content } = await this.#parse(state, submission, "live", true);
      return this.#reasons(state, state.config(subject).compatibilityLevel, content, earlier);
    });
  }

  /** With a Protobuf schema as its file descriptor, which clients without a parser ask for. */
  async serialized(content: Content): Promise<Content> {
    if (content.type !== "PROTOBUF") return content;
    return { ...content, text: await this.#work.serialized(await sourceOf(this.store.state, content)) };
  }

  async #find(state: RegistryState, submission: Submission, visibility: Visibility): Promise<Version | undefined> {
    const { subject, content, id, version } = submission;
    const references = pinReferences(state, content.references, "all");
    const mayShift = submission.normalize === true && content.text.includes("map_entry");
    const hasSameText = (stored: Content): boolean => !mayShift && stored.text === content.text;
    const verbatim = { subject, id, version, content: { ...content, references }, hasSameText };
    return (
      findVersion(state, verbatim, "live") ??
      (state.versions(subject).length === 0
        ? undefined
        : findVersion(state, await this.#examine(state, submission, "all", false), visibility))
    );
  }

  /** `referable` is which versions it may refer to. */
  async #parse(
    state: RegistryState,
    submission: Submission,
    referable: Visibility,
    isNew: boolean,
  ): Promise<{ content: Content; form: keyof Forms }> {
    const { subject, content: given, normalize = state.config(subject).normalize } = submission;
    const content = { ...given, references: pinReferences(state, given.references, referable) };
    // As in Confluent's registry, only normalization asks for valid Avro defaults.
    const strictness = !isNew ? "stored" : normalize === true ? "strict" : "new";
    const forms = await this.#work.parse(
      { ...(await sourceOf(state, content)), skipsMapEntries: submission.normalize === true },
      strictness,
    );
    const form = normalize === true ? "normalized" : "canonical";
    return { content: { ...content, text: forms[form] }, form };
  }

  async #examine(
    state: RegistryState,
    submission: Submission,
    referable: Visibility,
    isNew: boolean,
  ): Promise<Candidate> {
    const { subject, id, version } = submission;
    const { content, form } = await this.#parse(state, submission, referable, isNew);
    const holder = [...state.withId(id ?? -1)].slice(0, 1);
    for (const { content: stored } of [...state.versions(subject), ...holder])
      if (stored.type === content.type && stored.text !== content.text && !this.#forms.has(stored))
        this.#forms.set(stored, await this.#formsOf(state, stored));
    const hasSameText = (stored: Content): boolean =>
      stored.text === content.text || this.#forms.get(stored)?.[form] === content.text;
    return { subject, id, version, content, hasSameText };
  }

  async #formsOf(state: RegistryState, stored: Content): Promise<Forms | null> {
    try {
      const { canonical, normalized } = await this.#work.parse(await sourceOf(state, stored), "stored");
      const shared = (text: string): string => (text === stored.text ? stored.text : text);
      return { canonical: shared(canonical), normalized: shared(normalized) };
    } catch (error) {
      if (errorCode(error) === "ERR_SCHEMA") return null;
      throw error;
    }
  }

  async #reasons(
    state: RegistryState,
    level: CompatibilityLevel,
    content: Content,
    earlier: readonly Version[],
  ): Promise<string[]> {
    if (level === "NONE" || earlier.length === 0) return [];
    const sources = [];
    for (const { version, content: stored } of level.endsWith("_TRANSITIVE") ? earlier : earlier.slice(-1))
      sources.push({ version, source: await sourceOf(state, stored) });
    return this.#work.check(level, await sourceOf(state, content), sources);
  }
}

async function sourceOf(state: RegistryState, { type, text, references }: Content): Promise<SchemaSource> {
  const dependencies = await resolveReferences(
    references,
    ({ subject, version }) => state.version(subject, version)?.content,
  );
  return { type, text, dependencies };
}
