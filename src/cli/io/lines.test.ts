import * as fc from "fast-check";
import { expect, test } from "vitest";
import { asUtf8, splitLines } from "./lines.ts";

async function lines(...chunks: readonly (string | Buffer)[]): Promise<string[]> {
  const given: string[] = [];
  for await (const line of splitLines(stream(chunks), 1000)) given.push(String(line));
  return given;
}

async function* stream(chunks: readonly (string | Buffer)[]): AsyncGenerator<Buffer> {
  for (const chunk of chunks) yield Buffer.from(chunk as string);
}

test("splits at \\n, \\r, \\r\\n and the end of input, but not at other Unicode separators", async () => {
  expect(await lines("a\nb\rc\r\nd")).toEqual(["a", "b", "c", "d"]);
  expect(await lines("a\u2028b\u0085c\u000bd\n")).toEqual(["a\u2028b\u0085c\u000bd"]);
  expect(await lines("\n\r\r\n\n")).toEqual(["", "", "", ""]);
  expect([await lines(), await lines(""), await lines("a")]).toEqual([[], [], ["a"]]);
});

test("treats \\r\\n across two chunks as one line end, and yields a line ending in \\r at once", async () => {
  expect(await lines("a\r", "\nb", "\r", "", "\n", "\n")).toEqual(["a", "b", ""]);
  const given: string[] = [];
  const reading = (async () => {
    for await (const line of splitLines(
      (async function* () {
        yield Buffer.from("a\r");
        await new Promise(() => undefined);
      })(),
      1000,
    ))
      given.push(String(line));
  })();
  await Promise.race([reading, new Promise((done) => setImmediate(done))]);
  expect(given).toEqual(["a"]);
});

test("joins characters split across chunks, and keeps a byte order mark", async () => {
  const euro = Buffer.from("€");
  expect(await lines(euro.subarray(0, 1), euro.subarray(1, 2), euro.subarray(2), "\n")).toEqual(["€"]);
  expect(await lines("\ufeffa\n")).toEqual(["\ufeffa"]);
});

test("yields the same lines however the input is chunked", async () => {
  const text = fc
    .array(fc.constantFrom("a", "€", "\n", "\r", "\r\n", "\u2028", "😀"), { maxLength: 30 })
    .map((parts) => Buffer.from(parts.join("")));
  await fc.assert(
    fc.property(text, fc.array(fc.nat(60), { maxLength: 10 }), async (bytes, cuts) => {
      const places = [0, ...cuts.map((cut) => Math.min(cut, bytes.length)), bytes.length].toSorted((a, b) => a - b);
      const chunks = places.slice(1).map((end, index) => bytes.subarray(places[index], end));
      expect(await lines(...chunks)).toEqual(await lines(bytes));
    }),
  );
});

test("refuses the first line above the limit, after the earlier ones, wherever the chunks end", async () => {
  const bytes = Buffer.from("abcd\r\nefgh\nijklm\nn\n");
  for (let at = 0; at <= bytes.length; at++) {
    const given: string[] = [];
    const read = async () => {
      for await (const line of splitLines(stream([bytes.subarray(0, at), bytes.subarray(at)]), 4))
        given.push(String(line));
    };
    await expect(read()).rejects.toThrow("line 3: longer than the limit of 4 bytes");
    expect(given).toEqual(["abcd", "efgh"]);
  }
});

test("reads no chunk after the one that passes the limit", async () => {
  let count = 0;
  async function* long() {
    while (++count < 1000) yield Buffer.from("abc");
  }
  await expect(splitLines(long(), 10).next()).rejects.toMatchObject({ code: "ERR_LINE" });
  expect(count).toBe(4);
});

const TEXT = '{"a":"é😀"}\r\n1\n';
const utf32 = (text: string): Buffer => Buffer.from(Uint32Array.from(text, (char) => char.codePointAt(0) ?? 0).buffer);

test.each([
  ["UTF-8", Buffer.from(TEXT)],
  ["UTF-8 with a mark", Buffer.from(`\ufeff${TEXT}`)],
  ["UTF-16LE", Buffer.from(`\ufeff${TEXT}`, "utf16le")],
  ["UTF-16BE", Buffer.from(`\ufeff${TEXT}`, "utf16le").swap16()],
  ["UTF-32LE", utf32(`\ufeff${TEXT}`)],
])("%s becomes UTF-8, wherever its chunks end", async (_, bytes) => {
  for (let at = 0; at <= bytes.length; at++) {
    const parts: Buffer[] = [];
    for await (const part of asUtf8(stream([bytes.subarray(0, at), bytes.subarray(at)]))) parts.push(part);
    expect(Buffer.concat(parts).toString()).toBe(TEXT);
  }
});

test.each([
  ["input without a mark stays as it is", Buffer.from("a\0\n\0\xe4\xf6", "latin1"), "a\0\n\0\xe4\xf6"],
  ["half of a pair in UTF-16 stays invalid", Buffer.from("\ufeffa\n\ud83db\nc", "utf16le"), "a\n\xffb\nc"],
])("%s", async (_, bytes, expected) => {
  const parts: Buffer[] = [];
  for await (const part of asUtf8(stream([bytes]))) parts.push(part);
  expect(Buffer.concat(parts).toString("latin1")).toBe(expected);
});
