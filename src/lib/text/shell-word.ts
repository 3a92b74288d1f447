/** Quotes text as a single shell word. */
export function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}

/** The last word of a command. A name that starts with a hyphen must not be taken for an option. */
export function operand(name: string): string {
  return `${name.startsWith("-") ? "-- " : ""}${shellWord(name)}`;
}
