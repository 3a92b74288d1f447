import { dirname } from "node:path";
import { expect, test } from "vitest";
import { segmentSamples } from "../../../test/support/requests/segment-samples.ts";
import { PrintedToolIo } from "../../../test/support/commands/tool-io.ts";
import { World } from "../../host/sim/world.ts";
import { buildBatch } from "../../kafka/records/build.ts";
import { dumpLog } from "./dump-log.ts";

/** test/interop/scripts-tools.test.ts compares the whole output for these samples with Apache's. */

async function setUp(files: Iterable<readonly [string, Buffer]> = segmentSamples()) {
  const world = new World({ seed: 1, eventsMax: 1_000_000, expected: () => false });
  const { host } = world.addNode("machine");
  for (const [name, bytes] of files) {
    host.disk.makeDirectorySync(dirname(`/${name}`));
    const file = host.disk.openSync(`/${name}`, "truncate");
    file.writeSync([bytes], 0);
    file.closeSync();
  }
  const dump = async (line: string, io = new PrintedToolIo(host)) => {
    const code = await world.settle(dumpLog(line.split(" "), io));
    return { code, stdout: io.stdout, stderr: io.stderr };
  };
  return { host, dump };
}

test("prints batches, markers, indexes and snapshots", async () => {
  const { dump } = await setUp();
  const { code, stdout, stderr } = await dump(
    "--deep-iteration --files /good/100.log,/good/100.index,/good/100.timeindex,/good/100.txnindex,/good/117.snapshot",
  );
  expect([code, stderr]).toEqual([0, ""]);
  for (const part of [
    "Dumping /good/100.log\nStarting offset: 100\nbaseOffset: 100 lastOffset: 101 count: 2 ",
    "| offset: 111 CreateTime: 1111 keysize: -1 valuesize: -1 sequence: 0 headerKeys: []\n",
    "endTxnMarker: ABORT coordinatorEpoch: 5\n",
    "Dumping /good/100.timeindex\ntimestamp: 1101 offset: 101\ntimestamp: 1103 offset: 103\n",
    "version: 0 producerId: 7 firstOffset: 110 lastOffset: 112 lastStableOffset: 113\n",
    "currentTxnFirstOffset: Some(110) firstSequence: 2147483647 lastSequence: 0 ",
  ])
    expect(stdout).toContain(part);
});

test("passes record bytes through in any encoding, also from batches larger than one read", async () => {
  const value = Buffer.alloc(200_000, Buffer.from([0xc4, 0xe3, 0xff, 0x00]));
  const batches = [0, 1].map((baseOffset) => buildBatch([{ key: null, value, timestamp: 1 }], { baseOffset }));
  const { dump } = await setUp([["t/0.log", Buffer.concat(batches)]]);
  const { stdout } = await dump("--files /t/0.log --print-data-log");
  expect(stdout.split(` payload: ${value.toString("latin1")}\n`)).toHaveLength(3);
});

test("reports what it can't read, dumps the rest and exits with 1", async () => {
  const { dump } = await setUp();
  const { code, stdout, stderr } = await dump(
    "--offsets-decoder --files /none/0.log,/x.log,/good,/zeroed/100.log,/offsets/0.log",
  );
  expect(code).toBe(1);
  expect(stdout).toContain("partition=t-1 payload: offset=42,metadata=note\n");
  expect(stderr.trimEnd().split("\n")).toEqual([
    expect.stringMatching(/^\/none\/0.log: no such file/),
    "/x.log: the name must begin with the segment's base offset, as in 0.log",
    "/good: expected a .log, .index, .timeindex, .txnindex or .snapshot file",
    expect.stringMatching(/^\/zeroed\/100.log, offset 100: not a record of __consumer_offsets/),
    expect.stringMatching(/^\/zeroed\/100.log, offset 101: not a record of __consumer_offsets/),
    expect.stringMatching(/^\/zeroed\/100.log, position \d+: .* 100 bytes are unreadable$/),
  ]);
  expect(await dump("--files /good/100.log --value-decoder-class my.Decoder")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("can't be loaded"),
  });
});

test("finds no inconsistency in the preallocated indexes of an empty segment", async () => {
  const { dump } = await setUp([
    ["t/0.log", Buffer.alloc(0)],
    ["t/0.index", Buffer.alloc(800)],
    ["t/0.timeindex", Buffer.alloc(1200)],
  ]);
  expect(await dump("--files /t/0.index,/t/0.timeindex --verify-index-only")).toMatchObject({ code: 0, stderr: "" });
});

test("survives damage to any byte of a segment", async () => {
  const samples = segmentSamples();
  const log = Buffer.concat(["old/0.log", "offsets/0.log", "good/100.log"].map((name) => samples.get(name)!));
  const files: [string, Buffer][] = [];
  for (let at = 0; at < log.length; at += 23) files.push([`${at}/0.log`, Buffer.from(log).fill(0xfe, at, at + 1)]);
  const { dump } = await setUp(files);
  const { stdout } = await dump(`--print-data-log --files ${files.map(([name]) => `/${name}`).join(",")}`);
  expect(stdout.match(/^Dumping /gm)).toHaveLength(files.length);
});

test("stops when interrupted", async () => {
  const { host, dump } = await setUp();
  const io = new PrintedToolIo(host);
  io.controller.abort("SIGINT");
  expect(await dump("--files /good/100.log", io)).toMatchObject({ code: 130, stdout: "" });
});
