import type { SchemaReference } from "../../schemas/types.ts";
import type { Scope } from "./model.ts";

/**
 * A context, such as `.staging`, has subjects, ids and settings of its own. Its subjects are called `:.staging:orders`,
 * and `:.staging:` is the scope of its settings. Those of the default context have no prefix.
 */

export const DEFAULT_CONTEXT = ".";
/** Its config and mode apply where a context has none of its own. */
export const GLOBAL_SCOPE = ":.__GLOBAL:";

/** The one spelling of a subject or scope. */
export function plainSubject(subject: string): string {
  const plain = subject.replace(/^(?::\.(?::|$))+/, "");
  return plain.startsWith(":.") && !plain.includes(":", 2) ? `${plain}:` : plain;
}

export function contextOf(scope: Scope): string {
  return scope?.startsWith(":.") === true ? scope.slice(1, scope.indexOf(":", 2)) : DEFAULT_CONTEXT;
}

/** A subject that names a context stays in that one. */
export function inContext(context: string, subject: string): string {
  return context === DEFAULT_CONTEXT || subject.startsWith(":.") ? subject : `:${context}:${subject}`;
}

export function withoutContext(subject: string): string {
  return subject.slice(inContext(contextOf(subject), "").length);
}

export function contextScope(scope: Scope): Scope {
  return inContext(contextOf(scope), "") || null;
}

export function isContextScope(scope: Scope): boolean {
  return scope === contextScope(scope);
}

/** A reference is in the context of the subject that has it, unless it names another. */
export function qualified(owner: string, reference: SchemaReference): SchemaReference {
  return { ...reference, subject: inContext(contextOf(owner), reference.subject) };
}
