/** Keeps secrets out of messages that quote the user's input. */

export const hidden = "[hidden]";

/**
 * The end of a secret's name, under any prefix and in any case. Names are matched rather than looked up, because input
 * may be misspelled or meant for a client or for the JVM.
 */
const NAME =
  "(password|passwd|secret|superdigest|jaas[._]config|(?:keystore|master|secret)[._]key|key[._]pem|user[._]info)";
const SECRET = new RegExp(String.raw`${NAME}(?![\w.-])(.*)`, "is");
const ASSIGNED_SECRET = new RegExp(String.raw`${NAME}\s*=(?!\[hidden\]).*`, "is");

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

/** For a finished message: cuts it at the first `name=value` of a secret that is not hidden yet. */
export function hideAssignedSecrets(message: string): string {
  return message.replace(ASSIGNED_SECRET, `$1=${hidden}`);
}

/** Hides each word of `values`, in any case, because a message may quote only a part of a value. */
export function hideWordsOf(message: string, values: readonly string[]): string {
  const word = /[\p{L}\p{N}]+/gu;
  const secret = new Set(values.join(" ").toLowerCase().match(word));
  return message.replace(word, (found) => (secret.has(found.toLowerCase()) ? hidden : found));
}
