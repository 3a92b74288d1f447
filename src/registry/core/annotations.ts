// oxlint-disable promise/valid-params -- zod's catch, not that of a promise
import { isDeepStrictEqual } from "node:util";
import * as z from "zod/mini";
import type { Annotations, Config, Content, Opaque, Version } from "./model.ts";

/** A schema's metadata and rules. They are stored and returned as they were given, and clients act on them. */

const VERSION_PROPERTY = "confluent:version";
export const RULE_LISTS = ["migrationRules", "domainRules", "encodingRules"] as const;

/** These read what any registry has stored, and give each value one form: sorted, and with its defaults. */
const text = z.catch(z.optional(z.string()), undefined);
const sortedSet = z.pipe(
  z.catch(z.array(z.string()), []),
  z.transform((all) => [...new Set(all)].toSorted()),
);
const sortedEntries = <T>(value: z.ZodMiniType<T>) =>
  z.pipe(
    z.catch(z.record(z.string(), value), {}),
    z.transform((all) => Object.entries(all).toSorted(([a], [b]) => (a < b ? -1 : 1))),
  );
const metadataSchema = z.object({
  tags: sortedEntries(sortedSet),
  properties: sortedEntries(z.coerce.string()),
  sensitive: sortedSet,
});
const ruleSchema = z.object({
  name: text,
  doc: text,
  kind: z.catch(z.string(), "TRANSFORM"),
  mode: z.catch(z.string(), "WRITEREAD"),
  type: text,
  tags: sortedSet,
  params: sortedEntries(z.coerce.string()),
  expr: text,
  onSuccess: text,
  onFailure: text,
  disabled: z.catch(z.boolean(), false),
});
const rules = z.catch(z.array(ruleSchema), []);
const ruleSetSchema = z.object({ migrationRules: rules, domainRules: rules, encodingRules: rules, enableAt: text });

export function metadataValue(metadata: Opaque = {}): z.infer<typeof metadataSchema> {
  return metadataSchema.parse(metadata);
}

export function ruleSetValue(ruleSet: Opaque = {}): z.infer<typeof ruleSetSchema> {
  return ruleSetSchema.parse(ruleSet);
}

export function propertyOf({ metadata }: Annotations, key: string): string | undefined {
  return metadata && metadataValue(metadata).properties.find(([name]) => name === key)?.[1];
}

export function withoutEmpty(object: object): Opaque {
  const isEmpty = (value: unknown): boolean => Object.keys(value ?? {}).length === 0;
  return Object.fromEntries(Object.entries(object).filter(([, value]) => !isEmpty(value)));
}

export function unlessEmpty(object: Opaque | undefined): Opaque | undefined {
  return Object.keys(object ?? {}).length === 0 ? undefined : object;
}

function hasSameRules(a: Annotations, b: Annotations): boolean {
  return a.ruleSet === b.ruleSet || isDeepStrictEqual(ruleSetValue(a.ruleSet), ruleSetValue(b.ruleSet));
}

export function hasSameAnnotations(a: Annotations, b: Annotations): boolean {
  const isSame = a.metadata === b.metadata || isDeepStrictEqual(metadataValue(a.metadata), metadataValue(b.metadata));
  return isSame && hasSameRules(a, b);
}

/** Whether a version has what a request names. A request may leave out its metadata, rules or `confluent:version`. */
export function hasAnnotations({ content, version }: Version, wanted: Annotations): boolean {
  if (wanted.ruleSet !== undefined && !hasSameRules(content, wanted)) return false;
  if (wanted.metadata === undefined) return true;
  const number = propertyOf(content, VERSION_PROPERTY) ?? String(version);
  const numbered = (metadata: Opaque | undefined): unknown =>
    metadataValue(mergedMetadata({ properties: { [VERSION_PROPERTY]: number } }, metadata));
  return isDeepStrictEqual(numbered(content.metadata), numbered(wanted.metadata));
}

export function hasDefaultsOrOverrides(config: Config): boolean {
  return (
    (config.defaultMetadata ?? config.overrideMetadata ?? config.defaultRuleSet ?? config.overrideRuleSet) !== undefined
  );
}

/** What is not given is inherited: clients act on rules, such as those that encrypt fields, so they must not get lost. */
export function inherited(given: Annotations, latest: Annotations | undefined, config: Config): Annotations {
  const metadata = [config.defaultMetadata, given.metadata ?? latest?.metadata, config.overrideMetadata];
  const ruleSets = [config.defaultRuleSet, given.ruleSet ?? latest?.ruleSet, config.overrideRuleSet];
  return { metadata: metadata.reduce(mergedMetadata), ruleSet: ruleSets.reduce(mergedRuleSet) };
}

/** With the version's number, if the request named a version or the metadata has one. */
export function withVersion(annotations: Annotations, version: number, isAsked: boolean): Annotations {
  if (!isAsked && propertyOf(annotations, VERSION_PROPERTY) === undefined) return annotations;
  const metadata = mergedMetadata(annotations.metadata, { properties: { [VERSION_PROPERTY]: String(version) } });
  return { ...annotations, metadata };
}

function mergedMetadata(base: Opaque | undefined, over: Opaque | undefined): Opaque | undefined {
  if (base === undefined || over === undefined) return over ?? base;
  const [a, b] = [metadataValue(base), metadataValue(over)];
  return withoutEmpty({
    tags: Object.fromEntries([...a.tags, ...b.tags]),
    properties: Object.fromEntries([...a.properties, ...b.properties]),
    sensitive: [...new Set([...a.sensitive, ...b.sensitive])],
  });
}

/** A rule replaces the one of its name. */
function mergedRuleSet(base: Opaque | undefined, over: Opaque | undefined): Opaque | undefined {
  if (base === undefined || over === undefined) return over ?? base;
  const lists = RULE_LISTS.map((key) => {
    const [old = [], added = []] = [base[key], over[key]].map((list) =>
      Array.isArray(list) ? (list as Opaque[]) : [],
    );
    return [key, [...old.filter((rule) => !added.some(({ name }) => name === rule["name"])), ...added]] as const;
  });
  return withoutEmpty({ ...Object.fromEntries(lists), enableAt: over["enableAt"] ?? base["enableAt"] });
}

/** With `validateFields`, the names in the property `confluent:reserved` stay reserved, and no field may have one. */
export function reservedReasons(schema: Annotations, fields: readonly string[], latest: Annotations = {}): string[] {
  const reserved = (annotations: Annotations): string[] =>
    (propertyOf(annotations, "confluent:reserved") ?? "").split(",").flatMap((name) => name.trim() || []);
  const names = reserved(schema);
  return [
    ...reserved(latest)
      .filter((name) => !names.includes(name))
      .map((name) => `RESERVED_FIELD_REMOVED: confluent:reserved no longer has ${name}`),
    ...names
      .filter((name) => fields.includes(name))
      .map((name) => `FIELD_CONFLICTS_WITH_RESERVED_FIELD: the field ${name} is in confluent:reserved`),
  ];
}

/** Whether the schema's text may have Confluent's tags, which this registry does not interpret. */
export function hasInlineTags({ type, text: schema }: Content): boolean {
  if (type !== "PROTOBUF") return schema.includes('"confluent:tags"');
  return /confluent\.\w+_meta\b/.test(schema) && /\btags\s*[:=]\s*["'[]/.test(schema);
}
