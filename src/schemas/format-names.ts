/** The formats of keys and values that need no schema. The numbers and UUID are those of Java's serializers. */
export const PLAIN_FORMATS = ["text", "hex", "integer", "long", "double", "uuid", "uuid16", "gbk", "latin1"] as const;
export type PlainFormat = (typeof PLAIN_FORMATS)[number];

export function isPlainFormat(name: string): name is PlainFormat {
  return PLAIN_FORMATS.some((format) => format === name);
}

/** Whether the format is text in another encoding than UTF-8. */
export function isCharset(format: unknown): boolean {
  return format === "gbk" || format === "latin1";
}

export function isAvroFile(name: string): boolean {
  return /\.avsc$/i.test(name);
}

/** What surrounds the data of an .avsc file. If several fit a record and the user names none, the first of them is shown. */
export const AVRO_FRAMINGS = ["registry", "single-object", "plain", "container"] as const;
export type AvroFraming = (typeof AVRO_FRAMINGS)[number];

export function avroFramingNamed(name: string | undefined): AvroFraming | undefined {
  return AVRO_FRAMINGS.find((framing) => framing === name);
}

export const PARTS = ["key", "value"] as const;
export type Part = (typeof PARTS)[number];
