import { create, mergeFromBinary, toBinary, type Registry } from "@bufbuild/protobuf";
import { fromText, toText } from "@bufbuild/protobuf/txtpb";
import { UninterpretedOptionSchema, type FileDescriptorProto, type UninterpretedOption } from "@bufbuild/protobuf/wkt";
import { toError } from "../../lib/error.ts";
import { invalidSchema } from "../types.ts";
import { candidates, optionHolders, type OptionHolder } from "./descriptors.ts";
import { skip, tokenize, valueText, type WrittenOption } from "./tokens.ts";

export function uninterpreted({ name, value }: WrittenOption): UninterpretedOption {
  return create(UninterpretedOptionSchema, { name: [{ namePart: name, isExtension: false }], aggregateValue: value });
}

export function writtenOptions({ options }: OptionHolder): WrittenOption[] {
  return (options?.uninterpretedOption ?? []).map(({ name, aggregateValue }) => ({
    name: name[0]?.namePart ?? "",
    value: aggregateValue,
  }));
}

export function isMapEntry(message: OptionHolder): boolean {
  return writtenOptions(message).some(({ name, value }) => name === "map_entry" && value === "true");
}

/** Confluent's registry knows Protobuf's options and its own. */
export function isCustom({ name }: WrittenOption): boolean {
  return /^\((?!\.?confluent\.)/.test(name);
}

/**
 * Turns written options into fields of the descriptor. Those that neither Protobuf nor `registry` declares are left
 * out, since Confluent's registry accepts them too, and returned.
 */
export function interpretOptions(
  file: FileDescriptorProto,
  registry: Registry | undefined,
  isNew: boolean,
): Map<OptionHolder, WrittenOption[]> {
  const undeclared = new Map<OptionHolder, WrittenOption[]>();
  for (const { holder, schema, place } of optionHolders(file)) {
    const written = writtenOptions(holder);
    const { options } = holder;
    if (options === undefined) continue;
    options.uninterpretedOption = [];
    const left: WrittenOption[] = [];
    undeclared.set(holder, left);
    for (const { name, value } of written) {
      const steps = (name.match(/\([^)]*\)|[^.()]+/g) ?? []).map((step) => {
        if (!step.startsWith("(")) return step;
        const found = candidates(step.slice(1, -1), place).find((one) => registry?.getExtension(one) !== undefined);
        return found === undefined ? "" : `[${found}]`;
      });
      const isStandard = schema.fields.some((field) => field.name === steps[0]);
      if (steps.includes("") || !(isStandard || name.startsWith("("))) {
        left.push({ name, value });
        continue;
      }
      const text = `${steps.join(" { ")}: ${value}${" }".repeat(steps.length - 1)}`;
      try {
        mergeFromBinary(schema, options, toBinary(schema, fromText(schema, text, { registry })));
      } catch (error) {
        if (isNew && isStandard)
          throw invalidSchema(`option ${name} of ${place || "the file"}`, toError(error).message);
        left.push({ name, value });
      }
    }
  }
  return undeclared;
}

/** The inverse of `interpretOptions`. Options that `registry` does not declare have no name, and are lost. */
export function writeOptions(file: FileDescriptorProto, registry: Registry): void {
  for (const { holder, schema } of optionHolders(file)) {
    if (holder.options === undefined) continue;
    holder.options.uninterpretedOption = [];
    const tokens = tokenize(toText(schema, holder.options, { registry }));
    const written: WrittenOption[] = [];
    for (let at = 0; at < tokens.length;) {
      const name = tokens[at]?.text === "[" ? `(${tokens[at + 1]?.text})` : (tokens[at]?.text ?? "");
      at = skip(tokens, at);
      if (tokens[at]?.text === ":") at++;
      const end = skip(tokens, at);
      written.push({ name, value: valueText(tokens.slice(at, end)) });
      at = end;
    }
    holder.options = Object.assign(create(schema), { uninterpretedOption: written.map(uninterpreted) });
  }
}

export function setOptions(holder: OptionHolder, options: readonly WrittenOption[]): void {
  if (holder.options !== undefined) holder.options.uninterpretedOption = options.map(uninterpreted);
}
