import { expect, test } from "vitest";
import { decodeText } from "./text-file.ts";

const TEXT = "id=1 # 编号\r\n";
const utf16 = (text: string) => Buffer.from(text, "utf16le");
const utf32 = (text: string) => Buffer.from(Uint32Array.from(text, (char) => char.charCodeAt(0)).buffer);

test.each([
  ["UTF-8", (text: string) => Buffer.from(text)],
  ["UTF-16LE", utf16],
  ["UTF-16BE", (text: string) => utf16(text).swap16()],
])("decodes %s with and without a byte order mark", (_name, encode) => {
  expect([decodeText(encode(TEXT)), decodeText(encode(`\ufeff${TEXT}`))]).toEqual([TEXT, TEXT]);
});

test("decodes UTF-32 with a byte order mark", () => {
  expect([decodeText(utf32(`\ufeff${TEXT}`)), decodeText(utf32(`\ufeff${TEXT}`).swap32())]).toEqual([TEXT, TEXT]);
});

test("decodes each line of a file that mixes GBK, ISO 8859-1 and UTF-8", () => {
  const legacy = Buffer.from("g\xb1\xe0\xba\xc5x\nGröße Müller café\r", "latin1");
  expect(decodeText(Buffer.concat([legacy, Buffer.from(TEXT)]))).toBe(`g编号x\nGröße Müller café\r${TEXT}`);
});
