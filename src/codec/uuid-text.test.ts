import { expect, test } from "vitest";
import { decodeUuid, encodeUuid } from "./uuid-text.ts";

test("tells apart ids that differ in any one byte, whichever was decoded last", () => {
  const ids = Array.from({ length: 17 }, (_, changed) =>
    Buffer.from(Array.from({ length: 16 }, (__, at) => (at === changed ? 255 : 0))),
  );
  for (const decoded of [...ids, ...ids.toReversed()]) {
    expect(decodeUuid(Buffer.concat([Buffer.of(1), decoded]), 1)).toBe(decoded.toString("base64url"));
    for (const id of ids) {
      const encoded = Buffer.alloc(18, 1);
      encodeUuid(id.toString("base64url"), encoded, 1);
      expect(encoded.toString("hex")).toBe(`01${id.toString("hex")}01`);
    }
  }
});
