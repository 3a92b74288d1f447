import { spawnSync } from "node:child_process";
import { closeSync, fstatSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { expect, onTestFinished, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";

test("in the journal, a server's warnings and its failure to start are text with priorities", () => {
  const directory = mkdtempSync(join(tmpdir(), "odradek-journal-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [config, journal] = [join(directory, "zoo.cfg"), join(directory, "journal")];
  // The data directory's parent is a regular file, so the start fails.
  writeFileSync(
    config,
    `dataDir=${directory}\ndataLogDir=${config}/log\nclientPort=2181\nclientPortAddress=127.0.0.1\nnoSuchKey=1\n`,
  );
  const stream = openSync(journal, "a");
  const { dev, ino } = fstatSync(stream, { bigint: true });
  const { status } = spawnSync(join(packageRoot, "bin/zookeeper-server-start.sh"), [config], {
    env: { ...process.env, JOURNAL_STREAM: `${dev}:${ino}`, JMX_PORT: "9999" },
    stdio: ["ignore", stream, stream],
    timeout: 20_000,
  });
  closeSync(stream);
  expect(status).toBe(1);
  expect(readFileSync(journal, "utf8").trimEnd().split("\n")).toEqual([
    expect.stringMatching(/^<4>JMX_PORT is set/),
    expect.stringMatching(/^<4>WARN .*noSuchKey/),
    expect.stringMatching(/^<6>INFO .*dataDir=.*dataLogDir=/),
    expect.stringMatching(/^<3>.*zoo\.cfg/),
  ]);
});
