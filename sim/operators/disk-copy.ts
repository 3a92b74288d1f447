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

/** Removes some of a stopped broker's segments of a partition, other than the last one with records. */
export function loseSegments(node: SimNode, partition: string, isLost: (index: number) => boolean): void {
  const copy = copyDisk(node);
  const lost = copy
    .filter(({ path, content }) => path.includes(`/${partition}/`) && path.endsWith(".log") && content?.length !== 0)
    .map(({ path }) => path)
    .toSorted()
    .slice(0, -1)
    .filter((_, index) => isLost(index));
  restoreDisk(
    node,
    copy.filter(({ path }) => !lost.includes(path)),
  );
}
