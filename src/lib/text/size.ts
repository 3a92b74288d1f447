const UNITS = ["", "k", "m", "g", "t", "p"];
/** Only in the form that the console prints, since elsewhere a comma may be a decimal mark. */
const WITH_THOUSANDS = /^1,0\d\d(?:\.\d+)? (?:[KMGTP]i)?B$/;

/** The bytes of a size such as `512m`, `1.5G`, `2Gi` or `2 GB`. As in Java and Docker, every unit is a power of 1024. */
export function parseSize(text: string): number | undefined {
  const plain = WITH_THOUSANDS.test(text) ? text.replace(",", "") : text;
  const [, count, unit = ""] =
    /^(\d+(?:\.\d+)?) *(?:([kmgtp])i?)?(?:b|bytes?)?$/.exec(plain.trim().toLowerCase()) ?? [];
  const bytes = Math.floor(Number(count) * 1024 ** UNITS.indexOf(unit));
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** Bytes per second: a size, with or without `/s`. */
export function parseRate(text: string): number | undefined {
  return parseSize(text.replace(/\/s$/, ""));
}
