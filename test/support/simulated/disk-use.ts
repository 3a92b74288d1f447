import type { SimNode } from "../../../src/host/sim/node.ts";
import { SparseBytes } from "../../../src/host/sim/sparse-bytes.ts";

export interface DiskUse {
  operations: number;
  readBytes: number;
}

/** Counts what the nodes do to the matching paths while `task` runs. */
export async function diskUse(
  nodes: readonly SimNode[],
  paths: RegExp,
  task: () => Promise<unknown>,
): Promise<DiskUse> {
  const use = { operations: 0, readBytes: 0 };
  let isCountedRead = false;
  for (const { disk } of nodes)
    disk.inject = ({ operation, path }) => {
      if (paths.test(path)) use.operations++;
      isCountedRead = operation === "read" && paths.test(path);
      return undefined;
    };
  const read = Reflect.get(SparseBytes.prototype, "read");
  SparseBytes.prototype.read = function (into, position) {
    const bytes = read.call(this, into, position);
    if (isCountedRead) use.readBytes += bytes;
    isCountedRead = false;
    return bytes;
  };
  try {
    await task();
    return use;
  } finally {
    SparseBytes.prototype.read = read;
    for (const { disk } of nodes) disk.inject = undefined;
  }
}

/** Counts the bytes that a node writes to its disk while `task` runs. */
export async function bytesWritten({ disk: { files } }: SimNode, task: () => Promise<unknown>): Promise<number> {
  const write = files.write.bind(files);
  let bytes = 0;
  files.write = (file, chunks, position) => {
    for (const chunk of chunks) bytes += chunk.length;
    write(file, chunks, position);
  };
  try {
    await task();
    return bytes;
  } finally {
    files.write = write;
  }
}
