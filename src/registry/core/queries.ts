import { someOf } from "../../lib/wording.ts";
import { ApiError } from "./errors.ts";
import type { Content, Version } from "./model.ts";
import type { RegistryState } from "./state.ts";

export type VersionName = number | "latest";

/** Which versions a request sees. */
export type Visibility = "live" | "all" | "deleted";

export function visible(versions: Iterable<Version>, visibility: Visibility): Version[] {
  return [...versions].filter(({ deleted }) => visibility === "all" || deleted === (visibility === "deleted"));
}

/** A subject counts as deleted once all its versions are. */
export function listSubjects(state: RegistryState, prefix: string, visibility: Visibility): string[] {
  return state.subjects().filter((subject) => {
    if (!subject.startsWith(prefix)) return false;
    return (
      visibility === "all" || state.versions(subject).every(({ deleted }) => deleted) === (visibility === "deleted")
    );
  });
}

/** Oldest first, and not empty. */
export function requireVersions(state: RegistryState, subject: string, visibility: Visibility): Version[] {
  const versions = visible(state.versions(subject), visibility);
  if (versions.length === 0) throw new ApiError("subjectNotFound", `Subject '${subject}' not found.`);
  return versions;
}

export function requireVersion(
  state: RegistryState,
  subject: string,
  name: VersionName,
  visibility: Visibility,
): Version {
  const versions = requireVersions(state, subject, visibility);
  const found = versions.findLast(({ version }) => name === "latest" || version === name);
  if (found === undefined) throw new ApiError("versionNotFound", `Version ${name} of subject '${subject}' not found.`);
  return found;
}

/** A soft-deleted schema is still served by its id, so that its records stay readable. */
export function requireContent(state: RegistryState, id: number): Content {
  const [holder] = state.withId(id);
  if (holder === undefined) throw new ApiError("schemaNotFound", `Schema ${id} not found.`);
  return holder.content;
}

export function usesOf(state: RegistryState, id: number, visibility: Visibility): Version[] {
  requireContent(state, id);
  return visible(state.withId(id), visibility).toSorted((a, b) =>
    a.subject === b.subject ? a.version - b.version : a.subject < b.subject ? -1 : 1,
  );
}

export function referringIds(state: RegistryState, target: Version, visibility: Visibility): number[] {
  return [...new Set(visible(state.referrers(target), visibility).map(({ id }) => id))].toSorted((a, b) => a - b);
}

export function latestWithProperties(
  versions: readonly Version[],
  wanted: readonly (readonly [key: string, value: string])[],
): Version {
  const found = versions.findLast(({ content }) => {
    const properties = new Map(Object.entries(content.metadata?.["properties"] ?? {}));
    return wanted.every(([key, value]) => properties.get(key) === value);
  });
  if (found === undefined) throw new ApiError("schemaNotFound", "No version has these metadata properties.");
  return found;
}

/** A soft-deleted schema can still be fetched by id, so what it refers to must not be removed for good. */
export function requireUnreferenced(state: RegistryState, targets: readonly Version[], permanent: boolean): void {
  const going = new Set(targets);
  for (const target of targets) {
    const referrers = visible(state.referrers(target), permanent ? "all" : "live").filter((one) => !going.has(one));
    if (referrers.length === 0) continue;
    const names = someOf(referrers.map(({ subject, version }) => `'${subject}' version ${version}`));
    throw new ApiError(
      "referenced",
      `Version ${target.version} of subject '${target.subject}' is referenced by ${names}: delete that first${permanent ? ", with ?permanent=true" : ""}.`,
    );
  }
}
