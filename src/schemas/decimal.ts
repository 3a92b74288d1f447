/** Decimals as Avro and Confluent's Protobuf type store them: a big-endian two's complement integer, and a scale. */

/** Conversions between bases take quadratic time. */
export const DECIMAL_DIGITS_MAX = 1000;

export function decimalText(bytes: Uint8Array, scale: number): string {
  const hex = Buffer.from(bytes).toString("hex");
  const unscaled = hex === "" ? 0n : BigInt.asIntN(bytes.length * 8, BigInt(`0x${hex}`));
  if (scale <= 0) return scale === 0 ? String(unscaled) : `${unscaled}e${-scale}`;
  const digits = String(unscaled < 0n ? -unscaled : unscaled).padStart(scale + 1, "0");
  return `${unscaled < 0n ? "-" : ""}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}

export interface Decimal {
  readonly unscaled: bigint;
  readonly scale: number;
}

export function parseDecimal(text: string): Decimal | undefined {
  if (text.length > DECIMAL_DIGITS_MAX + 10) return undefined;
  const [, whole, fraction = "", exponent = "0"] = /^(-?\d+)(?:\.(\d+))?(?:e([-+]?\d{1,3}))?$/i.exec(text) ?? [];
  if (whole === undefined) return undefined;
  return { unscaled: BigInt(whole + fraction), scale: fraction.length - Number(exponent) };
}

/** The unscaled value at another scale, or undefined if that would round. */
export function rescale({ unscaled, scale }: Decimal, wanted: number): bigint | undefined {
  const factor = 10n ** BigInt(Math.abs(wanted - scale));
  if (wanted >= scale) return unscaled * factor;
  return unscaled % factor === 0n ? unscaled / factor : undefined;
}

/** Undefined unless the text is a whole number, in any notation. */
export function wholeNumber(text: string): bigint | undefined {
  if (/^-?\d{1,15}$/.test(text)) return BigInt(Number(text));
  const decimal = parseDecimal(text);
  return decimal && rescale(decimal, 0);
}

export function compareDecimals(a: Decimal, b: Decimal): number {
  const scale = Math.max(a.scale, b.scale);
  return Math.sign(Number((rescale(a, scale) ?? 0n) - (rescale(b, scale) ?? 0n)));
}

/**
 * The float or double for a JSON number, and whether it means the same. A fraction may be rounded. Undefined if the
 * number is out of range, or a whole number that would become another.
 */
export function nearestFloat(text: string, kind: "float" | "double"): { value: number; isExact: boolean } | undefined {
  const value = kind === "float" ? Math.fround(Number(text)) : Number(text);
  const shortest = String(kind === "float" ? shortestFloat(value) : value);
  const isFraction = Number.isFinite(value) && !Number.isInteger(value);
  if (isFraction && shortest === text) return { value, isExact: true };
  const [given, printed] = [parseDecimal(text), parseDecimal(shortest)];
  if (given === undefined || printed === undefined || (value === 0 && given.unscaled !== 0n)) return undefined;
  const printsAlike = compareDecimals(given, printed) === 0;
  // An exponent that stands for zeros, as in 6.02e23, makes no claim about the last digits.
  const whole = given.scale < 0 ? undefined : rescale(given, 0);
  if (whole === undefined) return { value, isExact: printsAlike };
  const isHeld = BigInt(value) === whole;
  return isHeld || printsAlike ? { value, isExact: isHeld && printsAlike } : undefined;
}

/** As few bytes as hold the value, but at least `size`. */
export function twosComplement(value: bigint, size = 1): Buffer {
  const length = Math.max(size, Math.floor((value < 0n ? ~value : value).toString(2).length / 8) + 1);
  const hex = BigInt.asUintN(length * 8, value).toString(16);
  return Buffer.from(hex.padStart(length * 2, "0"), "hex");
}

/** 0.1 instead of 0.10000000149011612: the fewest digits that give the same float. */
export function shortestFloat(value: number): number {
  if (value === 0) return value;
  for (let digits = 1; digits <= 9; digits++) {
    const short = Number(value.toPrecision(digits));
    if (Math.fround(short) === value) return short;
  }
  return value;
}
