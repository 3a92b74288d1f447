import { assert } from "../lib/assert.ts";
import type { Steps } from "../lib/async/steps.ts";
import { lengthEncoding, placeOf, type LengthEncoding, type RecordShape } from "./encoding.ts";
import { Reader } from "./reader.ts";
import { covers, defaultOf, type Field, type Fields, type ScalarKind, type Type } from "./model.ts";
import { isDefault, shortened } from "./values.ts";
import { Writer } from "./writer.ts";

/** The functions in steps are for large values: they can be interrupted between array elements. */
interface Compiled {
  read: (reader: Reader) => unknown;
  readInSteps: (reader: Reader) => Steps<unknown>;
  write: (writer: Writer, value: unknown) => void;
  writeInSteps: (writer: Writer, value: unknown) => Steps<void>;
}

/** One kind of function of a record, by version. */
export type ByVersion<Kind extends keyof Compiled> = (Compiled[Kind] | undefined)[];

type Verb = "read" | "write";

interface Declared extends RecordShape {
  readonly fields: Fields;
  readonly versions: { first: number; last: number };
  readonly name: string;
}

/** A step reads or writes this many array elements, which costs about as much as handling a fifth as many. */
const STEP_ELEMENTS = 1000;
const STEP_COST = 200;

/**
 * Generates a straight-line function for one version of a record. A process usually needs only one kind, and generating
 * is much of the time of a first request. The source contains only names and values from the declaration. Each nested
 * struct gets its own function, so that they stay small enough to inline.
 */
export function compile<Kind extends keyof Compiled>(record: Declared, version: number, kind: Kind): Compiled[Kind] {
  assert(covers(record.versions, version), `${record.name} has no version ${version}`);
  const inSteps = kind.endsWith("InSteps");
  const generator = new Generator(record, version, inSteps);
  const root = generator.struct(kind.startsWith("read") ? "read" : "write", record.fields, inSteps);
  const source = `"use strict";\n${generator.source}return ${root};`;
  // oxlint-disable-next-line no-new-func, typescript/no-implied-eval -- compiles only our own schemas
  const build = new Function(
    "Buffer",
    "Reader",
    "Writer",
    "isDefault",
    "shortened",
    "defaultOf",
    "fields",
    "empty",
    source,
  );
  return build(Buffer, Reader, Writer, isDefault, shortened, defaultOf, generator.fieldTable, EMPTY) as Compiled[Kind];
}

/** An empty buffer is immutable, so all absent byte fields can share this one. */
const EMPTY = Buffer.alloc(0);

/** Field names are inserted into the generated source, so `struct` checks that they are identifiers. */
const IDENTIFIER = /^[a-z][a-zA-Z0-9]*$/;

class Generator {
  source = "";
  readonly fieldTable: Field[] = [];
  readonly #shape: RecordShape;
  readonly #version: number;
  readonly #flexible: boolean;
  readonly #inSteps: boolean;
  #structs = 0;
  #locals = 0;

  constructor(shape: RecordShape, version: number, inSteps: boolean) {
    this.#inSteps = inSteps;
    this.#shape = shape;
    this.#version = version;
    this.#flexible = covers(shape.flexible, version);
  }

  /** Emits the function that reads or writes a struct, and returns its name. */
  struct(verb: Verb, fields: Fields, yields: boolean): string {
    const name = `${verb}${this.#structs++}`;
    for (const each of Object.keys(fields)) assert(IDENTIFIER.test(each), `"${each}" is not a field name`);
    const rest = verb === "read" ? `(r) {\n${this.#readStruct(fields)}}` : `(w, o) {\n${this.#writeStruct(fields)}}`;
    // V8 compiles a function in parentheses at once, instead of parsing it twice.
    this.source += `const ${name} = (${yields ? "function*" : "function"} ${name}${rest});\n`;
    return name;
  }

  #readStruct(fields: Fields): string {
    let source = "";
    for (const [name, field] of Object.entries(fields))
      source +=
        placeOf(this.#shape, field, this.#version) === "plain"
          ? `let ${local(name)};\n${this.#readInto(local(name), field, field.type)}`
          : `let ${local(name)} = ${this.#defaultExpression(field)};\n`;
    if (this.#flexible) source += this.#readTagged(this.#placed(fields, "tagged"));
    const literal = Object.keys(fields).map((name) => `${name}: ${local(name)}`);
    return `${source}return { ${literal.join(", ")} };\n`;
  }

  #writeStruct(fields: Fields): string {
    let source = "";
    for (const [name, field] of this.#placed(fields, "plain"))
      source += `{ let v = o.${name};\n${this.#substituteDefault("v", field)}${this.#write("v", field, field.type)}}\n`;
    return this.#flexible ? source + this.#writeTagged(this.#placed(fields, "tagged")) : source;
  }

  #placed(fields: Fields, place: "plain" | "tagged"): [string, Field][] {
    return Object.entries(fields).filter(([, field]) => placeOf(this.#shape, field, this.#version) === place);
  }

  /** The start of a call that reads or writes a nested struct. */
  #call(verb: Verb, fields: Fields): string {
    const yields = this.#inSteps && hasArray(fields);
    return `${yields ? "yield* " : ""}${this.struct(verb, fields, yields)}`;
  }

  /** Follows each array element. `cursor` is the name of the reader or writer. */
  #step(cursor: string): string {
    if (!this.#inSteps) return "";
    return `if (--${cursor}.stepLeft < 0) { ${cursor}.stepLeft = ${STEP_ELEMENTS}; yield ${STEP_COST}; }\n`;
  }

  #fieldIndex(field: Field): number {
    const known = this.fieldTable.indexOf(field);
    return known >= 0 ? known : this.fieldTable.push(field) - 1;
  }

  #defaultExpression(field: Field): string {
    if (field.default === undefined && field.type.kind === "bytes") return "empty";
    if (field.default === undefined && field.type.kind === "struct") {
      const inner = Object.entries(field.type.fields).map(([name, one]) => `${name}: ${this.#defaultExpression(one)}`);
      return `{ ${inner.join(", ")} }`;
    }
    const value = defaultOf(field);
    if (typeof value === "bigint") return `${value}n`;
    if (Array.isArray(value)) return "[]";
    if (typeof value === "object" && value !== null) return `defaultOf(fields[${this.#fieldIndex(field)}])`;
    return JSON.stringify(value);
  }

  #substituteDefault(value: string, field: Field): string {
    return field.default === undefined && !isTaggedAnywhere(field)
      ? ""
      : `if (${value} === undefined) ${value} = ${this.#defaultExpression(field)};\n`;
  }

  #readInto(target: string, field: Field, type: Type): string {
    const nullable = covers(field.nullable, this.#version);
    switch (type.kind) {
      case "string":
      case "bytes":
      case "records": {
        const length = this.#local("n");
        const encoding = lengthEncoding(this.#shape, field, this.#version, type.kind === "string" ? "string" : "other");
        const value =
          type.kind === "string"
            ? `r.string(${length})`
            : type.kind === "bytes"
              ? `r.bytes(${length})`
              : `[r.bytes(${length})]`;
        const isNull = nullable ? `${length} === -1 ? null : ` : "";
        return `const ${length} = ${readLength(encoding)};\n${target} = ${isNull}${value};\n`;
      }
      case "array": {
        const [length, index] = [this.#local("n"), this.#local("i")];
        const encoding = lengthEncoding(this.#shape, field, this.#version, "other");
        // Jute treats a count below -1 as an empty list.
        const count =
          this.#shape.wire === "jute"
            ? `r.count(${length} < -1 ? 0 : ${length})`
            : `r.${field.isShort === true ? "shortCount" : "count"}(${length})`;
        const element = this.#local("e");
        const fill =
          `${target} = [];\nfor (let ${index} = 0, c = ${count}, weight = r.weight; ${index} < c && !r.bad; ${index}++) {\n` +
          `let ${element};\n${this.#readInto(element, elementField(field), type.element)}${target}.push(${element});\n` +
          `r.weight = weight;\n${this.#step("r")}}\n`;
        const read = `const ${length} = ${readLength(encoding)};\n`;
        return nullable ? `${read}if (${length} === -1) ${target} = null; else {\n${fill}}\n` : `${read}${fill}`;
      }
      case "struct":
        return `${target} = ${nullable ? "r.int8() < 0 ? null : " : ""}${this.#call("read", type.fields)}(r);\n`;
      default:
        return `${target} = r.${scalarMethod(type.kind)}();\n`;
    }
  }

  #write(value: string, field: Field, type: Type): string {
    const nullable = covers(field.nullable, this.#version);
    const orNull = (encoding: LengthEncoding, rest: string) =>
      nullable ? `if (${value} === null) ${writeLength(encoding, "-1")} else {\n${rest}}\n` : rest;
    switch (type.kind) {
      case "string": {
        const encoding = lengthEncoding(this.#shape, field, this.#version, "string");
        const length = this.#local("n");
        return orNull(
          encoding,
          (field.isMessage === true ? `${value} = shortened(${value});\n` : "") +
            `const ${length} = Buffer.byteLength(${value});\n${writeLength(encoding, length)}w.utf8(${value}, ${length});\n`,
        );
      }
      case "bytes":
        return orNull(
          lengthEncoding(this.#shape, field, this.#version, "other"),
          `${writeLength(lengthEncoding(this.#shape, field, this.#version, "other"), `${value}.length`)}w.bytes(${value});\n`,
        );
      case "records": {
        const encoding = lengthEncoding(this.#shape, field, this.#version, "other");
        const length = this.#local("n");
        return orNull(
          encoding,
          `let ${length} = 0;\nfor (const b of ${value}) ${length} += b.length;\n` +
            `${writeLength(encoding, length)}for (const b of ${value}) w.records(b);\n`,
        );
      }
      case "array": {
        const encoding = lengthEncoding(this.#shape, field, this.#version, "other");
        const element = this.#local("e");
        return orNull(
          encoding,
          `${writeLength(encoding, `${value}.length`)}for (let ${element} of ${value}) {\n` +
            `${this.#write(element, elementField(field), type.element)}${this.#step("w")}}\n`,
        );
      }
      case "struct": {
        const write = `${this.#call("write", type.fields)}(w, ${value});\n`;
        return nullable ? `if (${value} === null) w.int8(-1); else {\nw.int8(1);\n${write}}\n` : write;
      }
      default:
        return `w.${scalarMethod(type.kind)}(${value});\n`;
    }
  }

  #readTagged(tagged: readonly (readonly [string, Field])[]): string {
    const cases = tagged.map(
      ([name, field]) =>
        `case ${field.tag}: { const end = r.position + size;\n` +
        `${this.#readInto(local(name), field, field.type)}if (r.position !== end) r.fail();\nbreak; }\n`,
    );
    return (
      "for (let i = 0, c = r.taggedCount(); i < c && !r.bad; i++) {\n" +
      "const tag = r.uvarint(), size = r.uvarint();\nif (size > r.remaining) r.fail();\nswitch (tag) {\n" +
      `${cases.join("")}default: r.skip(size);\n}\n}\n`
    );
  }

  #writeTagged(tagged: readonly (readonly [string, Field])[]): string {
    if (tagged.length === 0) return "w.uvarint(0);\n";
    const sorted = tagged.toSorted(([, a], [, b]) => a.tag - b.tag);
    let source = "let tags = 0;\n";
    for (const [name, field] of sorted) {
      const set = `s${field.tag}`;
      source +=
        `const ${set} = o.${name} !== undefined && !isDefault(fields[${this.#fieldIndex(field)}], o.${name});\n` +
        `if (${set}) tags++;\n`;
    }
    source += "w.uvarint(tags);\n";
    for (const [name, field] of sorted) {
      source +=
        `if (s${field.tag}) { const v = o.${name};\nconst outer = w;\n{ const w = new Writer(256);\n` +
        `${this.#write("v", field, field.type)}outer.uvarint(${field.tag});\nouter.uvarint(w.length);\n` +
        "for (const b of w.finish()) outer.bytes(b);\n} }\n";
    }
    return source;
  }

  #local(prefix: string): string {
    return `${prefix}${this.#locals++}`;
  }
}

function local(name: string): string {
  return `_${name}`;
}

function hasArray(fields: Fields): boolean {
  return Object.values(fields).some(
    ({ type }) => type.kind === "array" || (type.kind === "struct" && hasArray(type.fields)),
  );
}

function isTaggedAnywhere(field: Field): boolean {
  return field.tagged.first <= field.tagged.last;
}

/** List elements are never null, and use the same length encoding as the list. */
function elementField(field: Field): Field {
  return { ...field, nullable: { first: 1, last: 0 } };
}

function scalarMethod(kind: Exclude<ScalarKind, "string" | "bytes" | "records">): string {
  return kind;
}

function readLength(encoding: LengthEncoding): string {
  return encoding === "uvarint+1" ? "r.uvarint() - 1" : `r.${encoding}()`;
}

function writeLength(encoding: LengthEncoding, length: string): string {
  if (encoding === "uvarint+1") return `w.uvarint(${length} + 1);\n`;
  return encoding === "int16" ? `w.stringLength(${length});\n` : `w.int32(${length});\n`;
}
