import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { SimNode } from "../src/host/sim/node.ts";

/** Read-only access to one machine's files for the checkers: a simulated disk, or a real directory. */
export interface StoredFiles {
  /** The machine's name. */
  readonly name: string;
  /** Empty if the directory does not exist. */
  list(path: string): readonly StoredName[];
  /** Undefined if the file does not exist. */
  read(path: string): Buffer | undefined;
}

export interface StoredName {
  readonly name: string;
  readonly isDirectory: boolean;
}

export function filesOfNode(node: SimNode): StoredFiles {
  return {
    name: node.name,
    list: (path) => {
      const directory = node.disk.files.find(path);
      return directory?.kind === "directory"
        ? [...directory.entries].map(([name, { kind }]) => ({ name, isDirectory: kind === "directory" }))
        : [];
    },
    read: (path) => node.disk.peek(path),
  };
}

/** Paths are relative to `root`. */
export function filesOfDirectory(name: string, root: string): StoredFiles {
  return {
    name,
    list: (path) =>
      orNothing(() =>
        readdirSync(join(root, path), { withFileTypes: true }).map((entry) => ({
          name: entry.name,
          isDirectory: entry.isDirectory(),
        })),
      ) ?? [],
    read: (path) => orNothing(() => readFileSync(join(root, path))),
  };
}

function orNothing<T>(look: () => T): T | undefined {
  try {
    return look();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
