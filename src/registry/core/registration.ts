import { isDeepStrictEqual } from "node:util";
import type { SchemaReference } from "../../schemas/types.ts";
import { hasAnnotations, hasSameAnnotations, inherited, unlessEmpty, withVersion } from "./annotations.ts";
import { contextOf, qualified } from "./contexts.ts";
import { ApiError } from "./errors.ts";
import { NUMBER_MAX, type Annotations, type Content, type Decision, type Version } from "./model.ts";
import { visible, type Visibility } from "./queries.ts";
import { requireWritable } from "./settings.ts";
import type { RegistryState } from "./state.ts";

/** As a version: the latest. A schema that is registered with it becomes the latest, even if an earlier version has it. */
export const LATEST = -1;

/**
 * How a stored schema is the same as a candidate, the closest last. A subject may have several versions that are the same
 * schema, and each must still be found by its own text.
 */
export const Likeness = { none: 0, reduced: 1, identity: 2, text: 3 } as const;

/** A parsed schema that is to be registered or looked up. Its text is the canonical or the normalized form. */
export interface Candidate {
  readonly subject: string;
  readonly content: Content;
  /** Only an import may choose them. */
  readonly id: number | undefined;
  readonly version: number | undefined;
  /** One of `Likeness`. */
  readonly likeness: (stored: Content) => number;
}

/** Replaces the version -1 with the latest, and makes sure that each version exists. */
export function pinReferences(
  state: RegistryState,
  owner: string,
  references: readonly SchemaReference[],
  visibility: Visibility,
): SchemaReference[] {
  return references.map((reference) => {
    const { name, subject, version } = qualified(owner, reference);
    const target = version === LATEST ? latestOf(state, subject) : state.version(subject, version);
    if (target !== undefined && (visibility === "all" || !target.deleted))
      return { ...reference, version: target.version };
    throw new ApiError(
      "invalidSchema",
      `The reference '${name}' names version ${version} of subject '${subject}', ` +
        `which ${target === undefined ? "does not exist" : "is deleted"}: register that first.`,
    );
  });
}

export function latestOf(state: RegistryState, subject: string): Version | undefined {
  return visible(state.versions(subject), "live").at(-1);
}

/** What the subject's next version would have. */
export function nextAnnotations(state: RegistryState, subject: string, given: Annotations): Annotations {
  return inherited(given, latestOf(state, subject)?.content, state.config(subject));
}

function hasSameReferences(a: Pick<Version, "subject" | "content">, b: typeof a): boolean {
  const keys = ({ subject: owner, content }: typeof a): Set<string> =>
    new Set(content.references.map((one) => JSON.stringify([one.name, qualified(owner, one).subject, one.version])));
  return isDeepStrictEqual(keys(a), keys(b));
}

/** Greater for a closer match. Undefined for another schema. */
function closeness(candidate: Candidate, stored: Version): number | undefined {
  const { content } = candidate;
  const likeness = stored.content.type === content.type ? candidate.likeness(stored.content) : Likeness.none;
  if (likeness === Likeness.none || !hasAnnotations(stored, content)) return undefined;
  const isWrittenAlike = isDeepStrictEqual(content.metadata ?? stored.content.metadata, stored.content.metadata);
  if (hasSameReferences(candidate, stored)) return likeness * 2 + Number(isWrittenAlike);
  // A Java class has its referenced types written out.
  return content.type === "AVRO" && content.references.length === 0 ? 0 : undefined;
}

/** The subject's version with this schema: the closest, then a live one before a deleted one, then the latest. */
export function findVersion(state: RegistryState, candidate: Candidate, visibility: Visibility): Version | undefined {
  const { subject, id } = candidate;
  const wanted = candidate.version === LATEST ? (latestOf(state, subject)?.version ?? 0) : candidate.version;
  return visible(state.versions(subject), visibility)
    .filter((one) => (id ?? one.id) === one.id && (wanted ?? one.version) === one.version)
    .map((version) => ({ version, score: closeness(candidate, version) ?? -1 }))
    .filter(({ score }) => score >= 0)
    .toSorted((a, b) => a.score - b.score || Number(b.version.deleted) - Number(a.version.deleted))
    .at(-1)?.version;
}

/** Adds a version that `findVersion` did not find. The caller checks its compatibility. */
export function addVersion(state: RegistryState, candidate: Candidate): Decision<Version> {
  const { subject } = candidate;
  requireWritable(state, subject);
  const taken = [...state.versions(subject), ...state.reservations().filter((one) => one.subject === subject)];
  const next = taken.reduce((last, { version }) => Math.max(last, version), 0) + 1;
  const version = candidate.version === LATEST ? next : (candidate.version ?? next);
  const { id, content } =
    state.mode(subject) === "IMPORT" ? imported(state, candidate, version) : allocated(state, candidate, next);
  if (id > NUMBER_MAX)
    throw new ApiError(
      "notPermitted",
      `The highest id, ${NUMBER_MAX}, has been used, and a lower one may belong to a deleted schema: ` +
        "set the subject's mode to IMPORT and give an id that no record uses, " +
        "or import the other schemas into a registry with a new topic.",
    );
  if (version > NUMBER_MAX)
    throw new ApiError(
      "notPermitted",
      `Subject '${subject}' has the highest version, ${NUMBER_MAX}: delete that version permanently, or use another subject.`,
    );
  const value = { subject, version, id, content, deleted: false };
  return { changes: [{ kind: "version", subject, version, value }], result: value };
}

type Identified = Pick<Version, "id" | "content">;

function allocated(state: RegistryState, candidate: Candidate, next: number): Identified {
  const { subject } = candidate;
  if (candidate.id !== undefined)
    throw new ApiError(
      "notPermitted",
      `Subject '${subject}' is not in mode IMPORT: leave out the id, or set that mode.`,
    );
  if (![undefined, LATEST, next].includes(candidate.version))
    throw new ApiError("invalidSchema", `The next version of subject '${subject}' is ${next}: leave out the version.`);
  const annotations = nextAnnotations(state, subject, candidate.content);
  const content = storable(candidate.content, withVersion(annotations, next, candidate.version !== undefined));
  const context = contextOf(subject);
  const [same] = [...state.versions(subject), ...state.withText(content.text, context)]
    .filter((one) => one.content.type === content.type && candidate.likeness(one.content) >= Likeness.identity)
    .filter((one) => hasSameReferences(candidate, one) && hasSameAnnotations(one.content, content))
    .toSorted((a, b) => candidate.likeness(b.content) - candidate.likeness(a.content));
  return same ?? { id: state.maxId(context) + 1, content };
}

function imported(state: RegistryState, candidate: Candidate, version: number): Identified {
  const { subject, id } = candidate;
  if (id === undefined)
    throw new ApiError("notPermitted", `Subject '${subject}' is in mode IMPORT: give an id, or set READWRITE.`);
  const reserved = state
    .reservations()
    .filter((one) => contextOf(one.subject) === contextOf(subject))
    .find((one) => one.id === id || (one.subject === subject && one.version === version));
  if (reserved !== undefined)
    throw new ApiError(
      "notPermitted",
      `Version ${reserved.version} of subject '${reserved.subject}' has the id ${reserved.id}, ` +
        "in a record that this registry can't serve: choose another id and version.",
    );
  const [holder] = state.withId(id, contextOf(subject));
  if (holder !== undefined && closeness(candidate, holder) === undefined)
    throw new ApiError(
      "notPermitted",
      `The id ${id} belongs to another schema, version ${holder.version} of subject '${holder.subject}'.`,
    );
  const taken = state.version(subject, version);
  if (taken !== undefined && taken.id !== id)
    throw new ApiError("notPermitted", `Version ${version} of subject '${subject}' already has the id ${taken.id}.`);
  return { id, content: holder?.content ?? storable(candidate.content, candidate.content) };
}

function storable(content: Content, { metadata, ruleSet }: Annotations): Content {
  return { ...content, metadata: unlessEmpty(metadata), ruleSet: unlessEmpty(ruleSet) };
}
