// @tier gate
import { describe, expect, test } from "vitest";
import { covers, type Field, type Fields, type Type, type VersionRange } from "../../src/codec/model.ts";
import type { Api } from "../../src/kafka/protocol/api.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { mavenClassPath } from "../support/apache/apache-kafka.ts";
import { run } from "../support/harness/processes.ts";

/**
 * Compares src/kafka/protocol with the message definitions of Kafka 4.4.0 (2.7.1 for inter-broker APIs):
 * the name, order, type, versions, nullability, tag and default of every field. Kafka 4 has dropped the oldest versions and
 * their fields, so an API that has them is compared with 3.8.0 as well.
 */

interface SpecField {
  readonly name: string;
  readonly type: string;
  readonly versions: string;
  readonly nullableVersions?: string;
  readonly taggedVersions?: string;
  readonly tag?: number;
  readonly default?: string | number;
  readonly fields?: readonly SpecField[];
}

interface SpecMessage {
  readonly apiKey: number;
  readonly type: "request" | "response" | "header";
  readonly validVersions: string;
  readonly flexibleVersions?: string;
  readonly fields: readonly SpecField[];
  readonly commonStructs?: readonly { readonly name: string; readonly fields: readonly SpecField[] }[];
}

/** LeaderAndIsr, StopReplica, UpdateMetadata, ControlledShutdown, AlterIsr. */
const BETWEEN_BROKERS = new Set([4, 5, 6, 7, 56]);

/** ListConfigResources, whose fields have other names in 3.8.0. */
const RENAMED = new Set([74]);

/** The tagged fields that we add start here. Kafka skips them. */
const OUR_FIRST_TAG = 10_000;

/** The definitions in the kafka-clients jar: JSON with comments, one object after another. */
async function load(version: string): Promise<SpecMessage[]> {
  const classPath = await mavenClassPath(`kafka-clients-${version}`, [`org.apache.kafka:kafka-clients:${version}`]);
  const jar = classPath?.split(":").find((path) => path.endsWith(`/kafka-clients-${version}.jar`));
  if (jar === undefined) return [];
  const { code, stdout, stderr } = await run("unzip", ["-p", jar, "common/message/*.json"]);
  if (code !== 0) throw new Error(`unzip failed to read ${jar}: ${stderr}`);
  const json = stdout.replace(/("(?:[^"\\\n]|\\.)*")|\/\/.*/g, "$1");
  return JSON.parse(`[${json.replace(/^\}\s*\{/gm, "},{")}]`) as SpecMessage[];
}

const client = await load("3.8.0");
const newest = await load("4.4.0");
const broker = await load("2.7.1");
const found = client.length > 0 && broker.length > 0;

/** One line per field, indented by depth, so that a failure gives a readable diff. */
function declaredLines(fields: Fields, indent = ""): string[] {
  return Object.entries(fields).flatMap(([name, field]) => {
    if (field.tag >= OUR_FIRST_TAG) return [];
    const inner = structOf(field.type);
    return [
      line(indent, name, typeName(field.type), field),
      ...(inner === undefined ? [] : declaredLines(inner, `${indent}  `)),
    ];
  });
}

function line(
  indent: string,
  name: string,
  type: string,
  field: Pick<Field, "versions" | "nullable" | "tagged" | "tag">,
): string {
  const tag = field.tag < 0 ? "" : ` tag ${field.tag} in ${range(field.tagged)}`;
  return `${indent}${name}: ${type} ${range(field.versions)} null ${range(field.nullable)}${tag}`;
}

function structOf(type: Type): Fields | undefined {
  if (type.kind === "array") return structOf(type.element);
  return type.kind === "struct" ? type.fields : undefined;
}

function typeName(type: Type): string {
  if (type.kind === "array") return `[]${typeName(type.element)}`;
  if (type.kind === "struct") return type.name;
  return type.kind === "timestamp" || type.kind === "long" || type.kind === "int64Exact" ? "int64" : type.kind;
}

function range(versions: VersionRange): string {
  return versions.first > versions.last ? "none" : `${versions.first}-${versions.last === 0x7fff ? "" : versions.last}`;
}

function specRange(text: string | undefined): VersionRange {
  const match = /^(\d+)(?:(\+)|-(\d+))?$/.exec(text ?? "none");
  if (match === null) return { first: 1, last: 0 };
  const first = Number(match[1]);
  return { first, last: match[2] === "+" ? 0x7fff : Number(match[3] ?? first) };
}

function specLines(message: SpecMessage, fields: readonly SpecField[], indent = ""): string[] {
  return fields.flatMap((field) => {
    const inner =
      field.fields ?? message.commonStructs?.find((struct) => struct.name === field.type.replace("[]", ""))?.fields;
    const name = field.name.charAt(0).toLowerCase() + field.name.slice(1);
    const head = line(indent, name, field.type, {
      versions: specRange(field.versions),
      nullable: specRange(field.nullableVersions),
      tagged: specRange(field.taggedVersions),
      tag: field.tag ?? -1,
    });
    return [head, ...(inner === undefined ? [] : specLines(message, inner, `${indent}  `))];
  });
}

function specDefaults(message: SpecMessage, fields: readonly SpecField[], declared: Fields, path: string): string[] {
  return fields.flatMap((field) => {
    const name = field.name.charAt(0).toLowerCase() + field.name.slice(1);
    const isWithdrawn = specRange(field.versions).last < specRange(message.validVersions).first;
    if (isWithdrawn) return [];
    const mine = declared[name];
    if (mine === undefined) return [`${path}${name} is not declared`];
    const inner =
      field.fields ?? message.commonStructs?.find((struct) => struct.name === field.type.replace("[]", ""))?.fields;
    const innerDeclared = structOf(mine.type);
    const below =
      inner === undefined || innerDeclared === undefined
        ? []
        : specDefaults(message, inner, innerDeclared, `${path}${name}.`);
    if (field.default === undefined) return below;
    const shown = Array.isArray(mine.default)
      ? ""
      : typeof mine.default === "string" || typeof mine.default === "bigint"
        ? String(mine.default)
        : JSON.stringify(mine.default);
    const wanted = String(field.default).startsWith("0x") ? String(Number(field.default)) : String(field.default);
    return shown === wanted ? below : [`${path}${name} has default ${shown}, not ${wanted}`, ...below];
  });
}

/** The APIs that need not reach the newest version, and the version that they must reach. */
const HELD_BACK: Readonly<Record<string, number>> = {
  Produce: 11,
  InitProducerId: 5,
  EndTxn: 4,
  WriteTxnMarkers: 1,
  TxnOffsetCommit: 4,
};

/** The fields of one version, each without its own range of versions. */
function inVersion(lines: readonly string[], version: number): string[] {
  const has = (text = ""): boolean => covers(specRange(text.replace(/-$/, "+")), version);
  let absentDepth = Infinity;
  return lines.flatMap((text) => {
    const [, indent = "", head, versions, nullable, tag = "", tagged] =
      /^( *)(\S+ \S+) (\S+) null (\S+)( tag \d+)?(?: in (\S+))?$/.exec(text) ?? [];
    if (indent.length > absentDepth) return [];
    absentDepth = has(versions) ? Infinity : indent.length;
    return has(versions) ? [`${indent}${head}${has(nullable) ? " nullable" : ""}${has(tagged) ? tag : ""}`] : [];
  });
}

describe.runIf(found).each(Object.values(apis) as Api[])("$name", (api) => {
  const specs = BETWEEN_BROKERS.has(api.key) ? [broker] : RENAMED.has(api.key) ? [newest] : [newest, client];
  test.each(["request", "response"] as const)("its %s is declared as Kafka defines it", (type) => {
    const defined = specs.flatMap((spec) => spec.find((one) => one.apiKey === api.key && one.type === type) ?? []);
    const ranges = defined.map(({ validVersions }) => specRange(validVersions));
    const schema = api[type];
    expect(schema.versions.first).toBe(Math.min(...ranges.map(({ first }) => first)));
    expect(schema.versions.last).toBeGreaterThanOrEqual(HELD_BACK[api.name] ?? ranges[0]?.last ?? Infinity);
    for (let version = schema.versions.first; version <= schema.versions.last; version++) {
      const wanted = defined.findLast(({ validVersions }) => covers(specRange(validVersions), version));
      if (wanted === undefined) throw new Error(`no ${type} of version ${version}`);
      expect(schema.isFlexible(version), `flexible in version ${version}`).toBe(
        covers(specRange(wanted.flexibleVersions), version),
      );
      expect(inVersion(declaredLines(schema.fields), version), `version ${version}`).toEqual(
        inVersion(specLines(wanted, wanted.fields), version),
      );
      if (version === specRange(wanted.validVersions).last)
        expect(specDefaults(wanted, wanted.fields, schema.fields, "")).toEqual([]);
    }
  });
});
