/** A random (version 4) UUID in Kafka's id format: 22 characters of URL-safe base64. Never starts with a dash. */
export function randomUuid(random: { bytes(length: number): Buffer }): string {
  for (;;) {
    const text = randomUuidBytes(random).toString("base64url");
    if (!text.startsWith("-")) return text;
  }
}

/** A random (version 4) UUID, as `uuidText` prints it. */
export function randomUuidText(random: { bytes(length: number): Buffer }): string {
  return uuidText(randomUuidBytes(random));
}

/** 16 bytes as 8-4-4-4-12 hexadecimal digits (RFC 9562), like Java's `UUID.toString`. */
export function uuidText(bytes: Buffer): string {
  return bytes.toString("hex").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

function randomUuidBytes(random: { bytes(length: number): Buffer }): Buffer {
  const bytes = random.bytes(16);
  bytes.writeUInt8((bytes.readUInt8(6) & 0x0f) | 0x40, 6);
  bytes.writeUInt8((bytes.readUInt8(8) & 0x3f) | 0x80, 8);
  return bytes;
}
