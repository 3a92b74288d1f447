import { OperationalError } from "../../../lib/error.ts";

/** How a user other than root runs scripts. A password travels only on the standard input. */

/** Called for each server that asks. Undefined if there is none to be had. */
export type SudoPassword = () => Promise<string | undefined>;

/** The password is missing or wrong. */
export class SudoPasswordError extends OperationalError {}

/** A remote command, and what its standard input must begin with. */
export interface Launcher {
  readonly command: string;
  readonly preamble: string;
}

export const AS_ROOT: Launcher = { command: "bash -s", preamble: "" };

const SCRIPT_MARK = "@odradek-script-follows";
/** If sudo does not ask after all, bash must not take the password for a command. */
const SKIP_TO_SCRIPT = `while read -r line; do [ "$line" != ${SCRIPT_MARK} ] || exec bash -s; done`;
/** -k, because a password that sudo remembers now may be forgotten in the middle of a run. */
const SUDO = "env LC_ALL=C sudo -k";

/**
 * Finds out whether sudo wants a password, and tries it once. `attempt` runs a command, and returns its complaint if it
 * fails. Throws ERR_REMOTE if the password is missing or wrong; any other trouble shows when a script runs.
 */
export async function sudoLauncher(
  attempt: (command: string, input: string) => Promise<string | undefined>,
  getPassword: SudoPassword,
): Promise<Launcher> {
  const complaint = await attempt(`${SUDO} -n bash -s`, "");
  if (!/(password|authentication) is required/.test(complaint ?? ""))
    return { command: "sudo -n bash -s", preamble: "" };
  const password = await getPassword();
  if (password === undefined)
    throw new SudoPasswordError("ERR_REMOTE", "sudo asks for a password, and there is no terminal to ask on");
  const command = `${SUDO} -S -p '' bash -c '${SKIP_TO_SCRIPT}'`;
  // Nothing follows, since sudo would take each further line for another try, and the account could be locked.
  const refusal = await attempt(command, `${password}\n`);
  if (refusal === undefined) return { command, preamble: `${password}\n${SCRIPT_MARK}\n` };
  const isWrong = /incorrect password|try again|authentication failed/i.test(refusal);
  if (isWrong) throw new SudoPasswordError("ERR_REMOTE", "sudo does not accept the password");
  throw new OperationalError("ERR_REMOTE", refusal);
}
