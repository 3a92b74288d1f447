import { GivenOptions } from "./jopt.ts";

/** The file named by an option, if given. */
export function fileOption(
  options: GivenOptions,
  name: string,
): { readonly option: string; readonly path: string } | undefined {
  const path = options.one(name);
  return path === undefined ? undefined : { option: `--${name}`, path };
}

/** The values of a repeatable `key=value` option. */
export function pairOption(
  options: GivenOptions,
  name: string,
): { readonly option: string; readonly values: readonly string[] } {
  return { option: `--${name}`, values: options.all(name) };
}

/** Treats the option `from` as `to`, unless `to` is given too. */
export function withAlias(options: GivenOptions, from: string, to: string): GivenOptions {
  const value = options.one(from);
  return value === undefined ? options : new GivenOptions([...options.inOrder, { name: to, value }]);
}

/** The items of a comma-separated list. Empty ones are dropped. */
export function commaList(text: string | undefined): string[] {
  return (text ?? "")
    .split(",")
    .map((item) => item.trim())
    .filter((item) => item !== "");
}

/** Returns an error message unless exactly one of the options is given. */
export function exactlyOne(options: GivenOptions, names: readonly string[]): string | undefined {
  const given = names.filter((name) => options.has(name));
  const flags = (list: readonly string[]): string[] => list.map((name) => `--${name}`);
  return given.length === 1
    ? undefined
    : `exactly one of ${flags(names).join(", ")} is required${given.length === 0 ? "" : `, got ${flags(given).join(" and ")}`}`;
}

/** Returns an error message if `name` is given together with one of `others`. */
export function conflict(options: GivenOptions, name: string, others: readonly string[]): string | undefined {
  const other = options.has(name) ? others.find((one) => options.has(one)) : undefined;
  return other === undefined ? undefined : `--${other} can't be used with --${name}`;
}
