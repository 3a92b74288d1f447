import { createHash, randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createSync } from "tar";
import { afterAll, expect, test } from "vitest";
import { specOf, surveyOf } from "../../../../test/support/deploy/surveys.ts";
import { sourceOf } from "../roll/source.ts";
import { FLOOR } from "./floor.ts";
import { inspectTarball } from "./inspect-tarball.ts";

const directory = mkdtempSync(join(tmpdir(), "odradek-inspect-"));
afterAll(() => rmSync(directory, { recursive: true }));

const SCRIPTS = { "bin/kafka-server-start.sh": "", "bin/zookeeper-server-start.sh": "" };
const APACHE = { ...SCRIPTS, "libs/kafka_2.13-2.7.1.jar": randomBytes(100_000) };

function pack(files, links = {}) {
  const cwd = mkdtempSync(join(directory, "t"));
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, "top", path)), { recursive: true });
    writeFileSync(join(cwd, "top", path), content);
  }
  for (const [path, target] of Object.entries(links)) symlinkSync(target, join(cwd, "top", path));
  createSync({ cwd, file: `${cwd}.tgz`, gzip: true }, ["top"]);
  return `${cwd}.tgz`;
}

test("recognizes Apache's download", async () => {
  const path = pack(APACHE);
  const sha256 = createHash("sha256").update(readFileSync(path)).digest("hex");
  const facts = await inspectTarball(path);
  expect(facts).toMatchObject({
    engine: "apache",
    version: "2.7.1",
    topDirectory: "top",
    unpackedBytes: 100_000,
    sha256,
  });
  expect(facts.topEntries.toSorted()).toEqual(["bin", "libs"]);
});

test.each([
  ["0.10.0", [expect.stringMatching(`is Odradek 0.10.0, and deploy installs ${FLOOR} or later`)]],
  [FLOOR, []],
])("deploy offers a tarball of %s only from the floor on", async (version, expected) => {
  const node = Buffer.alloc(64).fill(62, 18, 19);
  const path = pack({
    ...SCRIPTS,
    "package.json": JSON.stringify({ version }),
    "dist/bundle/build.json": "{}",
    "runtime/bin/node": node,
  });
  const spec = specOf("1=a 2=b 3=c", `tarball: ${path}`);
  const { offer, findings } = await sourceOf(spec, directory, surveyOf(spec, {}), undefined);
  expect(findings.map(({ message }) => message)).toEqual(expected);
  expect(offer === undefined).toBe(expected.length > 0);
});

test("recognizes Odradek's, and its architecture", async () => {
  const arm64 = Buffer.alloc(64).fill(183, 18, 19);
  const path = pack({
    ...SCRIPTS,
    "package.json": '{ "version": "1.2.3" }',
    "dist/bundle/build.json": '{"build":"1.2.3-1a2b3c4"}',
    "runtime/bin/node": arm64,
  });
  expect(await inspectTarball(path)).toMatchObject({
    engine: "odradek",
    version: "1.2.3",
    build: "1.2.3-1a2b3c4",
    architecture: "arm64",
  });
});

function saved(bytes) {
  const path = join(mkdtempSync(join(directory, "t")), "k.tgz");
  writeFileSync(path, bytes);
  return path;
}

test.each([
  ["a missing file", () => join(directory, "none"), "does not exist"],
  ["a directory", () => directory, "can't be read"],
  ["an empty file", () => saved(""), "is not a complete .tgz"],
  ["a mirror's web page", () => saved("<html>".repeat(500)), "is not a complete .tgz"],
  ["half a download", () => saved(readFileSync(pack(APACHE)).subarray(0, 50_000)), "is not a complete .tgz"],
  [
    "a download without its checksum",
    () => saved(readFileSync(pack(APACHE)).subarray(0, -6)),
    "is not a complete .tgz",
  ],
  ["the source download", () => pack(SCRIPTS), "is not a server tarball"],
  ["a release that is too new", () => pack({ "libs/kafka_2.13-5.0.0.jar": "" }), "is Apache Kafka 5.0.0"],
  ["a link out of the directory", () => pack(APACHE, { logs: "../.." }), "points outside its directory"],
])("refuses %s", async (_name, path, message) => {
  await expect(inspectTarball(path())).rejects.toMatchObject({
    code: "ERR_TARBALL",
    message: expect.stringContaining(message),
  });
});
