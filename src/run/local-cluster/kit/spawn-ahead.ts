import fs from "node:fs";
import { NodeChild } from "../node-child.ts";
import { nodeDirectory, nodePaths } from "../node-paths.ts";

/** More would only compete for the cores. */
const NODES_MAX = 7;

/**
 * Spawns the processes of a new temporary cluster, by node id. They load their code while the caller writes their
 * files, and then wait for their first faults. `count` is the user's option, which has not been checked yet.
 */
export function spawnAhead(directory: string, count: number): Map<number, NodeChild> {
  const ids = Array.from({ length: Number.isInteger(count) && count <= NODES_MAX ? count : 0 }, (_, at) => at + 1);
  for (const id of ids) fs.mkdirSync(nodeDirectory(directory, id));
  return new Map(
    ids.map((id) => [id, new NodeChild(nodePaths(directory, id), { hasFaults: true, isAlone: count === 1 })]),
  );
}
