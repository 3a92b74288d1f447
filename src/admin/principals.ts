/** `alice` means `User:alice`. */
export function principalOf(text: string): string {
  return text.includes(":") ? text : `User:${text}`;
}
