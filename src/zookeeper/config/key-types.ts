import { configKey, oneOf, type ConfigKey, type KeyOptions } from "../../lib/config/key.ts";

/** The ways in which Apache ZooKeeper parses its values. */

/**
 * A boolean parsed like Java's Boolean.parseBoolean: anything but `true` is false. For yes/no keys, an unknown value
 * means the default. Unknown values produce a warning.
 */
export function lenient(fallback: boolean, facts: KeyOptions, yes: "true" | "yes" = "true"): ConfigKey<boolean> {
  const no = yes === "true" ? "false" : "no";
  return configKey<boolean, boolean>(
    "boolean",
    fallback,
    `${yes} or ${no}`,
    (text) => {
      const given = yes === "yes" ? text : text.toLowerCase();
      const known = given === yes || given === no;
      const value = given === yes || (!known && yes === "yes" && fallback);
      const [meant, other] = value ? [yes, no] : [no, yes];
      return {
        value,
        text: meant,
        ...(known ? {} : { warning: `treated as ${meant}, like any value other than ${other}` }),
      };
    },
    (value) => (value ? yes : no),
    facts,
  );
}

/** `true` or `false`, case-insensitive. Anything else is an error, as in Apache ZooKeeper. */
export function strict(fallback: boolean, facts: KeyOptions): ConfigKey<boolean> {
  const spec = oneOf(["true", "false"], fallback ? "true" : "false", { ...facts, ignoreCase: true });
  const parse = (text: string): { value: boolean; text: string } | undefined => {
    const setting = spec.parse(text);
    return setting === undefined ? undefined : { value: setting.value === "true", text: setting.text };
  };
  return configKey<boolean, boolean>("boolean", fallback, "true or false", parse, String, facts);
}

/** A number that Apache ZooKeeper replaces with the default if it is malformed. Here that produces a warning. */
export function orDefault<T>(spec: ConfigKey<T>): ConfigKey<T> {
  const { value, text } = spec.default ?? { value: undefined as T, text: "" };
  const warning = `not a decimal number, so the default${text === "" ? "" : ` ${text}`} is used`;
  return { ...spec, parse: (given) => (/^\s*[+-]?\d+\s*$/.test(given) ? spec.parse(given) : { value, text, warning }) };
}

/** Like `orDefault`, for a number read by Java's Integer.getInteger: 0x10 and #10 are hexadecimal, and 010 is octal. */
export function anyRadix<T>(spec: ConfigKey<T>): ConfigKey<T> {
  const decimal = orDefault(spec);
  return {
    ...spec,
    parse: (given) => {
      const [, sign = "", hex, octal] = /^([+-]?)(?:(?:0x|#)([\da-f]{1,16})|0([0-7]{1,22}))$/i.exec(given.trim()) ?? [];
      if (hex !== undefined) return spec.parse(`${sign}${BigInt(`0x${hex}`)}`);
      if (octal === undefined) return decimal.parse(given);
      const setting = spec.parse(`${sign}${BigInt(`0o${octal}`)}`);
      return setting && { ...setting, warning: `a leading 0 makes this an octal number, ${setting.text}` };
    },
  };
}

/** A boolean that Apache compares with the string "true", so that `True` is false. */
export function exactlyTrue(facts: KeyOptions): ConfigKey<boolean> {
  const parse = (text: string) => ({
    value: text === "true",
    text: String(text === "true"),
    ...(text !== "true" &&
      text.toLowerCase() !== "false" && { warning: "treated as false, like any value other than true in lower case" }),
  });
  return configKey<boolean, boolean>("boolean", false, "true or false", parse, String, facts);
}
