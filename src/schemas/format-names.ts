/** The formats of keys and values that need no schema. The numbers and UUID are those of Java's serializers. */
export const PLAIN_FORMATS = ["text", "hex", "integer", "long", "double", "uuid"] as const;
export type PlainFormat = (typeof PLAIN_FORMATS)[number];

export function isPlainFormat(name: string): name is PlainFormat {
  return PLAIN_FORMATS.some((format) => format === name);
}

export const PARTS = ["key", "value"] as const;
export type Part = (typeof PARTS)[number];
