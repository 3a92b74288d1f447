import { DEFAULT_CONTEXT, inContext } from "./contexts.ts";
import { ApiError } from "./errors.ts";
import type { Change, Decision } from "./model.ts";
import { requireUnreferenced, requireVersion, requireVersions, visible, type VersionName } from "./queries.ts";
import { requireWritable } from "./settings.ts";
import type { RegistryState } from "./state.ts";

/** A soft deletion hides a version and keeps its id readable. Only a soft-deleted version can be deleted for good. */

export function deleteVersion(
  state: RegistryState,
  subject: string,
  name: VersionName,
  permanent: boolean,
): Decision<number> {
  requireWritable(state, subject);
  const target = requireVersion(state, subject, name, name === "latest" && !permanent ? "live" : "all");
  const { version } = target;
  const what = `Version ${version} of subject '${subject}'`;
  if (permanent && !target.deleted)
    throw new ApiError("versionNotSoftDeleted", `${what} is not soft-deleted: delete it without ?permanent first.`);
  if (!permanent && target.deleted)
    throw new ApiError("versionSoftDeleted", `${what} is already soft-deleted: add ?permanent=true to remove it.`);
  requireUnreferenced(state, [target], permanent);
  const isLast = !permanent && visible(state.versions(subject), "live").length === 1;
  const value = permanent ? null : { ...target, deleted: true };
  return {
    changes: [{ kind: "version", subject, version, value }, ...(isLast ? forgetSettings(state, subject) : [])],
    result: version,
  };
}

export function deleteSubject(state: RegistryState, subject: string, permanent: boolean): Decision<number[]> {
  requireWritable(state, subject);
  const all = requireVersions(state, subject, "all");
  const live = visible(all, "live");
  const what = `Subject '${subject}'`;
  if (permanent && live.length > 0)
    throw new ApiError("subjectNotSoftDeleted", `${what} is not soft-deleted: delete it without ?permanent first.`);
  if (!permanent && live.length === 0)
    throw new ApiError("subjectSoftDeleted", `${what} is already soft-deleted: add ?permanent=true to remove it.`);
  const targets = permanent ? all : live;
  requireUnreferenced(state, targets, permanent);
  const changes: Change[] = permanent
    ? all.map(({ version }) => ({ kind: "version", subject, version, value: null }))
    : // Compaction keeps only a subject's last such record, so it must cover what earlier ones deleted.
      [{ kind: "delete-subject", subject, last: all.at(-1)?.version ?? 0 }];
  return { changes: [...changes, ...forgetSettings(state, subject)], result: targets.map(({ version }) => version) };
}

export function deleteContext(state: RegistryState, context: string): Decision<undefined> {
  if (context === DEFAULT_CONTEXT) throw new ApiError("notPermitted", "The default context can't be deleted.");
  if (state.subjectsIn(inContext(context, "")).length > 0)
    throw new ApiError(
      "contextNotEmpty",
      `Context '${context}' has subjects: delete them first, with ?permanent=true.`,
    );
  return { changes: [{ kind: "context", context, value: null }], result: undefined };
}

function forgetSettings(state: RegistryState, subject: string): Change[] {
  const changes: Change[] = [];
  if (state.ownMode(subject) !== undefined) changes.push({ kind: "mode", subject, value: null });
  if (state.ownConfig(subject) !== undefined) changes.push({ kind: "config", subject, value: null });
  return changes;
}
