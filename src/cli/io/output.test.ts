// @isolated
import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { readableLines } from "../../host/log-text.ts";
import { realLogger } from "../../host/real/log.ts";
import { password } from "../../lib/config/key.ts";
import { ConfigReading } from "../../lib/config/read.ts";
import { parseProperties, quoteProperty } from "../../lib/java/properties.ts";
import { readJavaOptions } from "../../zookeeper/config/java-options.ts";
import { streamOutput } from "./output.ts";

const TEXT = "a\nb\u001b[2J\u009b\u2028\u202e";

test("a log line keeps its values and has no control characters, as JSON or formatted", () => {
  let line = "";
  realLogger({ level: "info", destination: { write: (text) => void (line += text) } }).info("Joined", { group: TEXT });
  expect(line).toMatch(/^[ -~]+\n$/);
  expect(JSON.parse(line)).toMatchObject({ group: TEXT });
  expect(readableLines(line)[0]).toContain('Joined group="a\\nb\\u001b[2J');
});

test.each([
  [false, TEXT],
  [true, "a\nb\\u001b[2J\\u009b\\u2028\\u202e"],
])("records are escaped only on a terminal (isTTY %s)", async (isTTY, expected) => {
  const stream = Object.assign(new PassThrough(), { isTTY });
  await streamOutput(stream).write(Buffer.from(TEXT));
  expect(String(stream.read())).toBe(expected);
});

test("hides a superDigest given as a -D flag", () => {
  const options = readJavaOptions({ KAFKA_OPTS: "-Dzookeeper.DigestAuthenticationProvider.superDigest=super:abc=" });
  expect([...options.values()].map(quoteProperty)).toEqual(["DigestAuthenticationProvider.superDigest=[hidden]"]);
});

test("hides a secret that spills over several lines", () => {
  const properties = parseProperties("ssl.keystore.key=-----BEGIN\nMIIEvQ\nMIIabc==", "f");
  const { warnings } = new ConfigReading({ "ssl.keystore.key": password({ doc: "A key" }) }, properties, {
    origin: "f",
  });
  expect(warnings.map(({ message }) => message)).toEqual(
    [2, 3].map((line) => `f:${line}: unknown key [hidden]: it is ignored`),
  );
});
