import { isDeepStrictEqual } from "node:util";
import type { SchemaReference } from "../../schemas/types.ts";
import { ApiError } from "./errors.ts";
import { NUMBER_MAX, type Content, type Decision, type Version } from "./model.ts";
import { visible, type Visibility } from "./queries.ts";
import { requireWritable } from "./settings.ts";
import type { RegistryState } from "./state.ts";

/** A parsed schema that is to be registered or looked up. Its text is the canonical or the normalized form. */
export interface Candidate {
  readonly subject: string;
  readonly content: Content;
  /** Only an import may choose them. */
  readonly id: number | undefined;
  readonly version: number | undefined;
  /** Whether a stored text means the same. Another registry may have written it in its own canonical form. */
  readonly hasSameText: (stored: Content) => boolean;
}

/** Replaces the version -1 with the latest, and makes sure that each version exists. */
export function pinReferences(
  state: RegistryState,
  references: readonly SchemaReference[],
  visibility: Visibility,
): SchemaReference[] {
  return references.map(({ name, subject, version }) => {
    const target = version === -1 ? visible(state.versions(subject), "live").at(-1) : state.version(subject, version);
    if (target !== undefined && (visibility === "all" || !target.deleted))
      return { name, subject, version: target.version };
    throw new ApiError(
      "invalidSchema",
      `The reference '${name}' names version ${version} of subject '${subject}', which ${target === undefined ? "does not exist" : "is deleted"}: register that first.`,
    );
  });
}

/** A request without metadata matches a schema with any. */
function matches({ content, hasSameText }: Candidate, stored: Content): boolean {
  return (
    stored.type === content.type &&
    hasSameText(stored) &&
    hasSameReferences(stored, content) &&
    (content.metadata === undefined || isDeepStrictEqual(stored.metadata, content.metadata))
  );
}

function hasSameReferences(a: Content, b: Content): boolean {
  const keys = ({ references }: Content): string[] =>
    references.map(({ name, subject, version }) => JSON.stringify([name, subject, version])).toSorted();
  return isDeepStrictEqual(keys(a), keys(b));
}

/** The subject's version with this schema: the latest, and a live one before a deleted one. */
export function findVersion(state: RegistryState, candidate: Candidate, visibility: Visibility): Version | undefined {
  const found = visible(state.versions(candidate.subject), visibility).filter(
    ({ id, version, content }) =>
      (candidate.id ?? id) === id && (candidate.version ?? version) === version && matches(candidate, content),
  );
  return found.findLast(({ deleted }) => !deleted) ?? found.at(-1);
}

/** Adds a version that `findVersion` did not find. The caller checks its compatibility. */
export function addVersion(state: RegistryState, candidate: Candidate): Decision<Version> {
  const { subject } = candidate;
  requireWritable(state, subject);
  const taken = [...state.versions(subject), ...state.reservations().filter((one) => one.subject === subject)];
  const next = taken.reduce((last, { version }) => Math.max(last, version), 0) + 1;
  const { version = next } = candidate;
  const { id, content } = (state.mode(subject) === "IMPORT" ? imported : allocated)(state, candidate, next);
  if (id > NUMBER_MAX)
    throw new ApiError(
      "notPermitted",
      `The highest id, ${NUMBER_MAX}, has been used, and a lower one may belong to a deleted schema: set the subject's mode to IMPORT and give an id that no record uses, or import the other schemas into a registry with a new topic.`,
    );
  if (version > NUMBER_MAX)
    throw new ApiError(
      "notPermitted",
      `Subject '${subject}' has the highest version, ${NUMBER_MAX}: delete that version permanently, or use another subject.`,
    );
  const value = { subject, version, id, content, deleted: false };
  return { changes: [{ kind: "version", subject, version, value }], result: value };
}

type Identity = Pick<Version, "id" | "content">;

function allocated(state: RegistryState, candidate: Candidate, next: number): Identity {
  const { subject } = candidate;
  if (candidate.id !== undefined)
    throw new ApiError(
      "notPermitted",
      `Subject '${subject}' is not in mode IMPORT: leave out the id, or set that mode.`,
    );
  if ((candidate.version ?? next) !== next)
    throw new ApiError("invalidSchema", `The next version of subject '${subject}' is ${next}: leave out the version.`);
  // Clients act on rules, such as those that encrypt fields, so a new version must not drop them.
  const latest = visible(state.versions(subject), "live").at(-1)?.content;
  const content = {
    ...candidate.content,
    metadata: candidate.content.metadata ?? latest?.metadata,
    ruleSet: latest?.ruleSet,
  };
  const same = [...state.versions(subject), ...state.withText(content.text)].find(
    ({ content: stored }) =>
      matches(candidate, stored) &&
      isDeepStrictEqual([stored.metadata, stored.ruleSet], [content.metadata, content.ruleSet]),
  );
  return same ?? { id: state.maxId + 1, content };
}

function imported(state: RegistryState, candidate: Candidate, next: number): Identity {
  const { subject, id, version = next } = candidate;
  if (id === undefined)
    throw new ApiError("notPermitted", `Subject '${subject}' is in mode IMPORT: give an id, or set READWRITE.`);
  const reserved = state
    .reservations()
    .find((one) => one.id === id || (one.subject === subject && one.version === version));
  if (reserved !== undefined)
    throw new ApiError(
      "notPermitted",
      `Version ${reserved.version} of subject '${reserved.subject}' has the id ${reserved.id}, in a record that this registry can't serve: choose another id and version.`,
    );
  const [holder] = state.withId(id);
  if (holder !== undefined && !matches(candidate, holder.content))
    throw new ApiError(
      "notPermitted",
      `The id ${id} belongs to another schema, version ${holder.version} of subject '${holder.subject}'.`,
    );
  const taken = state.version(subject, version);
  if (taken !== undefined && taken.id !== id)
    throw new ApiError("notPermitted", `Version ${version} of subject '${subject}' already has the id ${taken.id}.`);
  return { id, content: holder?.content ?? candidate.content };
}
