import { ANY_NAME, ENTITY_PARTS, type EntityPart, type QuotaFilter } from "../../kafka/protocol/quotas.ts";
import type { GivenOptions } from "./jopt.ts";

/** How kafka-configs.sh selects and names users, clients and addresses. Source: ConfigCommand.scala of Kafka 3.8.0. */

const WORDS = {
  user: { flag: "user", type: "users", title: "user-principal" },
  clientId: { flag: "client", type: "clients", title: "client-id" },
  ip: { flag: "ip", type: "ips", title: "ip" },
} as const;

export interface Selection {
  /** A type without a name is ANY_NAME. */
  readonly filter: QuotaFilter;
  /** The part that Apache's tool names after a change. */
  readonly first: EntityPart;
}

/** Undefined if the options name none of these types, and a message if they are invalid. */
export function selectionOf(options: GivenOptions): Selection | string | undefined {
  const long = options.all("entity-type").map((type) => ENTITY_PARTS.find((part) => WORDS[part].type === type));
  const short = ["", "-defaults"].flatMap((suffix) =>
    (["clientId", "user", "ip"] as const).flatMap((part) => {
      const flag = WORDS[part].flag + suffix;
      return options.has(flag) ? [{ part, flag, name: options.one(flag) ?? "" }] : [];
    }),
  );
  const parts = [...long, ...short.map(({ part }) => part)].filter((part) => part !== undefined);
  const [first] = parts;
  if (first === undefined) return undefined;
  const longFlag = ["entity-type", "entity-name", "entity-default"].find((flag) => options.has(flag));
  if (short[0] !== undefined && longFlag !== undefined) return `--${longFlag} can't be used with --${short[0].flag}`;
  const hasOther = ["topic", "group", "broker", "broker-defaults", "broker-logger"].some((flag) => options.has(flag));
  if (hasOther || long.includes(undefined) || (parts.length > 1 && parts.includes("ip")))
    return "only users and clients can be selected together";
  if (new Set(parts).size < parts.length) return "an entity type is given more than once";
  const names = [
    ...options.inOrder.filter(({ name }) => /^entity-(name|default)$/.test(name)).map(({ value }) => value ?? ""),
    ...short.map(({ name }) => name),
  ];
  if (names.length > parts.length) return "only one --entity-name or --entity-default is allowed for each type";
  if (options.has("alter") && names.length < parts.length)
    return "--alter requires --entity-name or --entity-default for each --entity-type";
  const filter = Object.fromEntries(
    parts.map((part, index) => [part, names[index] === "" ? null : (names[index] ?? ANY_NAME)]),
  );
  return { filter: { ...filter, strict: true }, first };
}

/** Such as `user-principal 'alice', the default client-id`. */
export function entityText(entity: QuotaFilter, defaultWord: "the default" | "default"): string {
  return ENTITY_PARTS.flatMap((part) => {
    const name = entity[part];
    if (name === null) return [`${defaultWord} ${WORDS[part].title}`];
    return typeof name === "string" ? [`${WORDS[part].title} '${name}'`] : [];
  }).join(", ");
}

export function updatedText({ filter, first }: Selection): string {
  const name = filter[first];
  return typeof name === "string"
    ? `Completed updating config for ${WORDS[first].flag} ${name}.`
    : `Completed updating default config for ${WORDS[first].type} in the cluster.`;
}
