import { existsSync } from "node:fs";
import { dirname } from "node:path";
import type { Disk } from "../../host/disk.ts";
import { absolutePath } from "../../host/real/system.ts";
import { mapVariablePaths } from "../../lib/config/providers.ts";
import type { Properties, Property } from "../../lib/java/properties.ts";
import { withUsualKeys } from "../connection/client-file.ts";
import { readUnresolvedProperties } from "../connection/client-properties.ts";

/** Reads a file of client properties, and gives them values that work from any directory. */
export async function importProperties(disk: Disk, path: string): Promise<Properties> {
  const read = await readUnresolvedProperties({ disk, file: { option: "--command-config", path } });
  const properties = withUsualKeys(read, new Map([["sasl.mechanisms", "sasl.mechanism"]]));
  // Clients look in the working directory, but a file that came with its certificates has them beside it.
  const locate = (named: string): string => {
    const candidates = [absolutePath(named), absolutePath(dirname(path), named)];
    return candidates.find((one) => existsSync(one)) ?? absolutePath(named);
  };
  const providers = (properties.get("config.providers")?.value ?? "").split(",").map((name) => name.trim());
  return new Map(
    [...properties].map(([key, property]) => {
      const { origin, line, written, asMarked } = property;
      const value = portableValue(property, providers, locate);
      // With `written`, an error about the value says that it may be misread.
      const mayBeMisread = written !== undefined && asMarked === undefined && !isAscii(written);
      return [key, { key, value, origin, line, ...(mayBeMisread && { written }) }];
    }),
  );
}

function isAscii(text: string): boolean {
  return !/\P{ASCII}/u.test(text);
}

function portableValue(property: Property, providers: readonly string[], locate: (path: string) => string): string {
  const { key, value, asMarked } = property;
  // A Windows path keeps its backslashes.
  const isWindowsPath = property.written !== undefined && isAscii(property.written);
  const written = asMarked ?? (isWindowsPath ? property.written : value);
  const text = written.trim();
  if (text === "") return value;
  if (providers.some((name) => text.includes(`\${${name}:`))) return mapVariablePaths(written, locate);
  if (key.endsWith(".param.allowed.paths"))
    return text
      .split(/\s*,\s*/)
      .map(locate)
      .join(",");
  // "probe" is librdkafka's word for the system's authorities.
  if (key.endsWith(".location") && text !== "probe") return locate(text);
  return value;
}
