import { inspect } from "node:util";
import { nearest } from "../../../lib/config/read.ts";
import { UsageError } from "../../../lib/error.ts";

/** Checks of the arguments that tests pass, which plain JavaScript does not check. All throw ERR_USAGE. */

export function shown(value: unknown): string {
  return inspect(value, { depth: 0, maxStringLength: 80, maxArrayLength: 5, breakLength: Infinity });
}

/** The known name that `name` is probably a misspelling of. */
function meantName(name: string, known: readonly string[]): string | undefined {
  return nearest(name, known) ?? known.find((each) => sorted(each) === sorted(name));
}

/** `otherwise` is the advice if no known name is close. */
export function unknownName(what: string, name: string, known: readonly string[], otherwise?: string): Error {
  const near = meantName(name, known);
  const advice = near === undefined ? (otherwise ?? `expected one of ${known.join(", ")}`) : `did you mean ${near}?`;
  return new UsageError(`${what} ${shown(name)}: ${advice}`);
}

/** Equal for names that differ only by swapped letters. */
function sorted(name: string): string {
  return name.split("").toSorted().join("");
}

export function checkObject(where: string, value: unknown): asserts value is object {
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw new UsageError(`${where}: expected an object, not ${shown(value)}`);
}

export function checkOptions<T extends object>(where: string, given: T, known: readonly (keyof T & string)[]): void {
  checkObject(where, given);
  for (const name of Object.keys(given))
    if (!(known as readonly string[]).includes(name)) throw unknownName(`${where}: unknown option`, name, known);
}

/** Accepts undefined. */
export function checkWhole(where: string, value: number | undefined, min: number, max = 0x7fff_ffff): void {
  if (value !== undefined && !(Number.isInteger(value) && value >= min && value <= max))
    throw new UsageError(`${where}: expected a whole number from ${min} to ${max}, not ${shown(value)}`);
}

export function checkName(where: string, value: unknown): asserts value is string {
  if (typeof value !== "string" || value === "" || value.length > 249)
    throw new UsageError(`${where}: expected a name of 1 to 249 characters, not ${shown(value)}`);
}
