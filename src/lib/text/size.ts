const UNITS = ["", "k", "m", "g", "t"];

/** The bytes of a size such as `512m`, `1.5G`, `2Gi` or `2 GB`. As in Java and Docker, every unit is a power of 1024. */
export function parseSize(text: string): number | undefined {
  const [, count, unit = ""] = /^(\d+(?:\.\d+)?) *(?:([kmgt])i?)?b?$/.exec(text.trim().toLowerCase()) ?? [];
  const bytes = Math.floor(Number(count) * 1024 ** UNITS.indexOf(unit));
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}
