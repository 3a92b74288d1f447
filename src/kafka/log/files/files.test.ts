import { describe, expect, test } from "vitest";
import { formatCheckpoint, formatLeaderEpochs, offsetLine, parseLeaderEpochs, parseOffsets } from "./checkpoint.ts";
import { deletedDirectoryName, parsePartitionDirectory, parseSegmentFile, segmentFileName } from "./names.ts";

describe("checkpoints", () => {
  test("offsets are one line each: topic, partition, offset", () => {
    const text = formatCheckpoint([
      offsetLine({ topic: "a-topic", partition: 3 }, 42),
      offsetLine({ topic: "b", partition: 0 }, 0),
    ]);
    expect(text).toBe("0\n2\na-topic 3 42\nb 0 0\n");
    expect(Object.fromEntries(parseOffsets(text, "x"))).toEqual({ "a-topic-3": 42, "b-0": 0 });
    expect(formatCheckpoint([])).toBe("0\n0\n");
  });

  test("leader epochs are one line each: epoch, start offset", () => {
    const entries = [
      { epoch: 0, startOffset: 0 },
      { epoch: 7, startOffset: 12_345_678_901 },
    ];
    expect(formatLeaderEpochs(entries)).toBe("0\n2\n0 0\n7 12345678901\n");
    expect(parseLeaderEpochs("0\r\n2\r\n0  0\r\n7 12345678901", "x")).toEqual(entries);
  });

  test("an empty file has no entries", () => {
    for (const text of ["", "0", "0\n"]) expect(parseOffsets(text, "x").size).toBe(0);
  });

  test("a wrong version, a wrong count or a malformed line is reported with the file's path", () => {
    for (const [text, why] of [
      ["1\n0\n", "version 1"],
      ["0\n2\na 0 1\n", "expected 2 entries, found 1"],
      ["0\n1\na 0\n", "3 fields"],
      ["0\n1\na 0 x\n", "not an integer"],
      ["0\nx\n", "not an integer"],
    ] as const) {
      expect(() => parseOffsets(text, "/d/file")).toThrow("/d/file");
      expect(() => parseOffsets(text, "/d/file")).toThrow(why);
    }
  });
});

describe("names", () => {
  test("directories: the partition follows the last dash, and the delete or future suffix the last dot", () => {
    const id = "0123456789abcdef0123456789abcdef";
    expect(parsePartitionDirectory("my-topic.x-12", "/d")).toEqual({
      topic: "my-topic.x",
      partition: 12,
      kind: "current",
    });
    expect(parsePartitionDirectory(deletedDirectoryName("t", 1, id), "/d")).toEqual({
      topic: "t",
      partition: 1,
      kind: "delete",
    });
    expect(parsePartitionDirectory(`a.b-1.${id}-future`, "/d")).toEqual({ topic: "a.b", partition: 1, kind: "future" });
    expect(deletedDirectoryName("t".repeat(249), 11, id)).toHaveLength(255);
  });

  test("rejects other directory names and reports their path", () => {
    for (const name of [
      "lost+found",
      "t",
      "-0",
      "t-",
      "t-x",
      "t-0-delete",
      "t-0-future",
      "snapshot-2024-01-01b",
      ".git",
      "t-99999999999",
    ]) {
      expect(() => parsePartitionDirectory(name, "/d")).toThrow(`/d/${name}`);
    }
  });

  test("segment files: twenty digits, a kind and an optional stage", () => {
    expect(segmentFileName(42, "timeindex")).toBe("00000000000000000042.timeindex");
    expect(parseSegmentFile("00000000000000000042.log")).toEqual({ offset: 42, kind: "log", stage: "live" });
    expect(parseSegmentFile("00000000000000000042.index.swap")).toEqual({ offset: 42, kind: "index", stage: "swap" });
    for (const name of ["leader-epoch-checkpoint", "partition.metadata", "x.log", "1.log.old"])
      expect(parseSegmentFile(name)).toBeUndefined();
  });
});
