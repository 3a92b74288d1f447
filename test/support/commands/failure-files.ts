import type { Disk } from "../../../src/host/disk.ts";
import { createEntry } from "../../../src/kafka/log/set-aside/entry.ts";
import { buildBatch } from "../../../src/kafka/records/build.ts";

/** Writes the files that the table of failures names. Returns a function that splits a line, and fills in their paths. */
export async function writeFailureFiles(disk: Disk, directory: string): Promise<(line: string) => string[]> {
  const write = (path: string, bytes: Buffer): void => {
    const file = disk.openSync(path, "truncate");
    file.writeSync([bytes], 0);
    file.closeSync();
  };
  disk.makeDirectorySync(directory);
  write(`${directory}/password`, Buffer.from("a-long-enough-password"));
  write(`${directory}/schema.avsc`, Buffer.from('"string"'));
  write(`${directory}/kafka.yaml`, Buffer.from("topics:\n  new.declared: { protected: false }\n"));
  const offsets = { startOffset: 0, endOffset: 1, highWatermark: 1 };
  const entry = await createEntry(disk, directory, "1-a", {
    topic: "t",
    partition: 0,
    reason: "truncated",
    setAsideMs: 0,
    ...offsets,
  });
  disk.makeDirectorySync(`${entry}/t-0`);
  write(`${entry}/t-0/00000000000000000000.log`, buildBatch([{ key: null, value: Buffer.from("v"), timestamp: 1 }]));
  const paths: Record<string, string> = {
    ENTRY: entry,
    LOCKED_ENTRY: entry.replace(directory, `${directory}/locked`),
    PASSWORD: `${directory}/password`,
    DECLARED: `${directory}/kafka.yaml`,
    BACKUP: `${directory}/backup`,
  };
  return (line) => line.split(" ").map((word) => paths[word] ?? word);
}
