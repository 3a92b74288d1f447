import { parseListenerKey } from "../../../kafka/config/listener-keys.ts";

/** The settings whose items are not separated by commas. */
const SEPARATORS: readonly (readonly [RegExp, string])[] = [
  [/^super\.users$/, ";"],
  [/(?:^|\.)sasl\.jaas\.config$/, " "],
  [/^ssl\.(?:truststore\.certificates|keystore\.certificate\.chain|keystore\.key)$/, "\n"],
  [/^group\.\d+$/, ":"],
];

export function separatorOf(key: string): string {
  const name = parseListenerKey(key)?.key ?? key;
  return SEPARATORS.find(([pattern]) => pattern.test(name))?.[1] ?? ",";
}

/** Whether a setting has one value in which brackets mean nothing, so that YAML's list would silently change it. */
export function isPassword(key: string): boolean {
  return /\.(?:password|secret)$/.test(key);
}

/** The value of a setting that is written as a list. */
export function joinItems(key: string, items: readonly string[]): string {
  // YAML splits [User:CN=a,O=b] at the comma.
  const continues = (item: string): boolean => key === "super.users" && /^[\w.]+=/.test(item);
  return items.map((item, index) => (index === 0 ? "" : continues(item) ? "," : separatorOf(key)) + item).join("");
}
