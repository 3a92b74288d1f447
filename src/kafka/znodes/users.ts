import { OperationalError } from "../../lib/error.ts";
import type { ConfigEntity } from "./config.ts";
import { sanitizeName } from "./names.ts";
import { changeConfig, type ChangeObserver } from "./operations.ts";
import type { Step } from "./requests.ts";

export const USER_NAME_BYTES_MAX = 1024;

/** Why no user can have this name, or undefined if one can. */
export function userNameProblem(user: string): string | undefined {
  if (user === "") return "Username must not be empty";
  if (user === "." || user === "..") return "Username must not be . or ..";
  if (Buffer.byteLength(user) > USER_NAME_BYTES_MAX) return `Username must be at most ${USER_NAME_BYTES_MAX} bytes`;
  return undefined;
}

export function userEntity(user: string): ConfigEntity {
  return { type: "users", name: sanitizeName(user) };
}

/**
 * Sets and removes some of a user's configs, keeps the others, and notifies the brokers. Throws RESOURCE_NOT_FOUND,
 * and changes nothing, if one to remove is not set.
 */
export function changeUser(
  user: string,
  set: ReadonlyMap<string, string>,
  unset: readonly string[],
  log?: ChangeObserver,
): Step<void> {
  return changeConfig(
    userEntity(user),
    (current) => {
      const next = new Map(current());
      const missing = unset.filter((key) => !next.delete(key));
      if (missing.length > 0)
        throw new OperationalError("RESOURCE_NOT_FOUND", `Invalid config(s): ${missing.join(",")}`);
      return new Map([...next, ...set]);
    },
    log,
  );
}
