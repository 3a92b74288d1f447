import { expect, test } from "vitest";
import { decodeLeniently, decodeText } from "./text-file.ts";

const TEXT = "id=1 # 编号 😀 \ufffd\r\n";
const utf16 = (text: string) => Buffer.from(text, "utf16le");
const utf32 = (text: string) => Buffer.from(Uint32Array.from(text, (char) => char.codePointAt(0)).buffer);
const latin1 = (text: string) => Buffer.from(text, "latin1");

test.each([
  ["UTF-8", (text: string) => Buffer.from(text)],
  ["UTF-16LE", utf16],
  ["UTF-16BE", (text: string) => utf16(text).swap16()],
  ["UTF-32LE", utf32],
  ["UTF-32BE", (text: string) => utf32(text).swap32()],
])("honours the byte order mark of %s", (_name, encode) => {
  const bytes = encode(`\ufeff${TEXT}`);
  expect([decodeText(bytes, "f"), decodeLeniently(bytes)]).toEqual([TEXT, TEXT]);
});

test("a file without a mark is UTF-8", () => {
  for (const text of [TEXT, "", "group\0id,t,0,1"]) expect(decodeText(Buffer.from(text), "f")).toBe(text);
});

test.each([
  ["ISO 8859-1", latin1("pass1\xe4\xf6\n"), "f:1: this line is not UTF-8"],
  ["GBK", latin1("a\r\nb\r\n\xb1\xe0\xba\xc5"), "f:3: this line is not UTF-8"],
  ["UTF-16 without a mark", utf16("pass1"), "f has NUL bytes, like UTF-16 without a byte order mark"],
  ["half of a surrogate pair", utf16("\ufeffa\n\ud83d\n"), "f:2: this line is not UTF-16LE"],
  ["UTF-32 that is cut off", utf32("\ufeffab").subarray(0, -1), "f:1: this line is not UTF-32LE"],
])("refuses %s, with the line and the cure", (_name, bytes, message) => {
  expect(() => decodeText(bytes, "f")).toThrow(
    expect.objectContaining({
      code: "ERR_FILE",
      message: expect.stringMatching(`^${message}.*save the file as UTF-8`),
    }),
  );
});
