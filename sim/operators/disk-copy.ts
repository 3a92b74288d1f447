import type { DirectoryNode } from "../../src/host/sim/file-system.ts";
import type { SimNode } from "../../src/host/sim/node.ts";

/** A machine's files at one moment, as a volume snapshot has them. A directory comes before its entries. */
export type DiskCopy = readonly {
  readonly path: string;
  /** Undefined for a directory. */
  readonly content: Buffer | undefined;
  readonly modifiedMs: number;
}[];

/** Includes what is not synced yet. */
export function copyDisk({ disk }: SimNode): DiskCopy {
  const copy = (directory: DirectoryNode, parent: string): DiskCopy =>
    [...directory.entries].flatMap(([name, node]) => {
      const path = `${parent}/${name}`;
      const entry = { path, content: disk.peek(path), modifiedMs: node.modifiedMs };
      return node.kind === "file" ? [entry] : [entry, ...copy(node, path)];
    });
  return copy(disk.files.root, "");
}

/** Powers the machine off and gives it a new disk, on which the copy is durable. */
export function restoreDisk(node: SimNode, copy: DiskCopy): void {
  const { files } = node.disk;
  node.replace();
  for (const { path, content, modifiedMs } of copy) {
    if (content === undefined) {
      files.makeDirectory(path);
      continue;
    }
    const file = files.create(path);
    files.write(file, [content], 0);
    files.sync(file);
    file.modifiedMs = modifiedMs;
  }
  files.names = [];
}
