import { contextOf, contextScope, GLOBAL_SCOPE, isContextScope } from "./contexts.ts";
import { ApiError } from "./errors.ts";
import type { Change, Config, ConfigUpdate, Decision, Mode, Scope } from "./model.ts";
import { requireUnreferenced, visible } from "./queries.ts";
import type { RegistryState } from "./state.ts";

/** Configs and modes, of a subject or of a context. */

export function scopeText(scope: Scope): string {
  if (scope === null) return "The registry";
  return isContextScope(scope) ? `Context '${contextOf(scope)}'` : `Subject '${scope}'`;
}

export function requireWritable(state: RegistryState, scope: Scope): void {
  const mode = state.mode(scope);
  if (mode === "READONLY" || mode === "READONLY_OVERRIDE")
    throw new ApiError("notPermitted", `${scopeText(scope)} is in mode ${mode}: change that with PUT /mode.`);
}

export function getConfig(state: RegistryState, scope: Scope, defaultToGlobal: boolean): Config {
  if (scope !== null && scope !== GLOBAL_SCOPE && !defaultToGlobal && state.ownConfig(scope) === undefined)
    throw new ApiError("noSubjectConfig", `${scopeText(scope)} has no config of its own.`);
  return state.config(scope);
}

export function setConfig(state: RegistryState, scope: Scope, update: ConfigUpdate): Decision<undefined> {
  requireWritable(state, scope);
  if (update.alias && isContextScope(scope))
    throw new ApiError("invalidBody", "alias: only a subject can be an alias. Use PUT /config/SUBJECT.");
  const own = state.ownConfig(scope);
  const given = Object.entries(update).filter(
    ([key, value]) => value !== undefined && (value !== null || key in (own ?? {})),
  );
  const value = Object.fromEntries(
    Object.entries({ ...own, ...Object.fromEntries(given) }).filter(([, one]) => one !== null),
  );
  return { changes: given.length === 0 ? [] : [{ kind: "config", subject: scope, value }], result: undefined };
}

/** The result is the former config. */
export function deleteConfig(state: RegistryState, scope: Scope): Decision<Config> {
  requireWritable(state, scope);
  if (scope !== null && state.ownConfig(scope) === undefined)
    throw new ApiError("subjectNotFound", `${scopeText(scope)} has no config of its own.`);
  return { changes: [{ kind: "config", subject: scope, value: null }], result: state.config(scope) };
}

export function getMode(state: RegistryState, scope: Scope, defaultToGlobal: boolean): Mode {
  if (scope !== null && scope !== GLOBAL_SCOPE && !defaultToGlobal && state.ownMode(scope) === undefined)
    throw new ApiError("noSubjectMode", `${scopeText(scope)} has no mode of its own.`);
  return state.mode(scope);
}

export function setMode(state: RegistryState, scope: Scope, mode: Mode, force: boolean): Decision<Mode> {
  if (mode === "READONLY_OVERRIDE" && !isContextScope(scope))
    throw new ApiError("invalidMode", "READONLY_OVERRIDE is only for the registry or a context: use READONLY.");
  const clears = mode === "IMPORT" && !force && state.mode(scope) !== "IMPORT";
  const changes = clears ? clearForImport(state, scope) : [];
  return { changes: [...changes, { kind: "mode", subject: scope, value: mode }], result: mode };
}

/** Removes soft-deleted versions, whose numbers the import may need. */
function clearForImport(state: RegistryState, scope: Scope): Change[] {
  const versions = state.subjectsIn(scope).flatMap((subject) => state.versions(subject));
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

/** The result is the former mode. With `isRecursive`, a context's subjects lose theirs too. */
export function deleteMode(state: RegistryState, scope: Scope, isRecursive: boolean): Decision<Mode> {
  const own = state.ownMode(scope);
  if (scope !== null && own === undefined)
    throw new ApiError("subjectNotFound", `${scopeText(scope)} has no mode of its own.`);
  const inner = isRecursive ? state.scopesWithMode().filter((one) => one !== scope && contextScope(one) === scope) : [];
  return {
    changes: [scope, ...inner].map((subject) => ({ kind: "mode", subject, value: null })),
    result: own ?? state.mode(scope),
  };
}
