/** Keeps secrets out of messages that quote the user's input. */

export const hidden = "[hidden]";

/**
 * The end of a secret's name, under any prefix and in any case, followed by what may be its value. Names are matched
 * rather than looked up, because input may be misspelled or meant for a client or for the JVM.
 */
const SECRET =
  /(password|passwd|secret|superdigest|jaas[._]config|(?:keystore|master|secret)[._]key|user[._]info)(?![\w.-])(.*)/is;

export function mentionsSecret(text: string): boolean {
  return SECRET.test(text);
}

/**
 * Hides all that follows the first secret's name, since malformed input does not show where a value ends. For the same
 * reason it hides the whole text if the input `before` it mentions a secret.
 */
export function hideSecrets(text: string, before: readonly string[] = []): string {
  if (before.some(mentionsSecret)) return hidden;
  return text.replace(SECRET, (_match, name: string, rest: string) => (rest === "" ? name : `${name}=${hidden}`));
}
