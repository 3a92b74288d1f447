/** `alice` means `User:alice`. */
export function principalOf(text: string): string {
  return text.includes(":") ? text : `User:${text}`;
}

/** Principals are compared as text, so no client has one such as `user:alice` or `User: alice`. */
export function meantPrincipal(text: string): string {
  return principalOf(text).replace(/^\s*user\s*:\s*/i, "User:");
}
