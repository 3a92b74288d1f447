import { ApiError } from "./errors.ts";
import type { Change, Config, Decision, Mode, Scope } from "./model.ts";
import { requireUnreferenced, visible } from "./queries.ts";
import type { RegistryState } from "./state.ts";

/** Configs and modes, of a subject or of the whole registry. */

export function scopeText(scope: Scope): string {
  return scope === null ? "The registry" : `Subject '${scope}'`;
}

export function requireWritable(state: RegistryState, scope: Scope): void {
  const mode = state.mode(scope);
  if (mode === "READONLY" || mode === "READONLY_OVERRIDE")
    throw new ApiError("notPermitted", `${scopeText(scope)} is in mode ${mode}: change that with PUT /mode.`);
}

export function getConfig(state: RegistryState, scope: Scope, defaultToGlobal: boolean): Config {
  if (scope !== null && !defaultToGlobal && state.ownConfig(scope) === undefined)
    throw new ApiError("noSubjectConfig", `Subject '${scope}' has no config of its own.`);
  return state.config(scope);
}

export function setConfig(state: RegistryState, scope: Scope, update: Config): Decision<undefined> {
  requireWritable(state, scope);
  const given = Object.entries(update).filter(([, value]) => value !== undefined);
  const value = { ...state.ownConfig(scope), ...Object.fromEntries(given) };
  return { changes: given.length === 0 ? [] : [{ kind: "config", subject: scope, value }], result: undefined };
}

/** The result is the former config. */
export function deleteConfig(state: RegistryState, scope: Scope): Decision<Config> {
  requireWritable(state, scope);
  if (scope !== null && state.ownConfig(scope) === undefined)
    throw new ApiError("subjectNotFound", `Subject '${scope}' has no config of its own.`);
  return { changes: [{ kind: "config", subject: scope, value: null }], result: state.config(scope) };
}

export function getMode(state: RegistryState, scope: Scope, defaultToGlobal: boolean): Mode {
  if (scope !== null && !defaultToGlobal && state.ownMode(scope) === undefined)
    throw new ApiError("noSubjectMode", `Subject '${scope}' has no mode of its own.`);
  return state.mode(scope);
}

export function setMode(state: RegistryState, scope: Scope, mode: Mode, force: boolean): Decision<Mode> {
  if (mode === "READONLY_OVERRIDE" && scope !== null)
    throw new ApiError("invalidMode", "READONLY_OVERRIDE is only for the whole registry: use READONLY.");
  const clears = mode === "IMPORT" && !force && state.mode(scope) !== "IMPORT";
  const changes = clears ? clearForImport(state, scope) : [];
  return { changes: [...changes, { kind: "mode", subject: scope, value: mode }], result: mode };
}

/** Removes soft-deleted versions, whose numbers the import may need. */
function clearForImport(state: RegistryState, scope: Scope): Change[] {
  const versions = (scope === null ? state.subjects() : [scope]).flatMap((subject) => state.versions(subject));
  if (versions.length === 0) return [];
  if (visible(versions, "live").length > 0)
    throw new ApiError("notPermitted", `${scopeText(scope)} already has schemas: add ?force=true to import anyway.`);
  requireUnreferenced(state, versions, true);
  const tombstones = versions.map(({ subject, version }): Change => ({
    kind: "version",
    subject,
    version,
    value: null,
  }));
  return [...tombstones, { kind: "clear", subject: scope }];
}

/** The result is the former mode. */
export function deleteMode(state: RegistryState, scope: Scope): Decision<Mode> {
  const own = state.ownMode(scope);
  if (scope !== null && own === undefined)
    throw new ApiError("subjectNotFound", `Subject '${scope}' has no mode of its own.`);
  return { changes: [{ kind: "mode", subject: scope, value: null }], result: own ?? state.mode(scope) };
}
