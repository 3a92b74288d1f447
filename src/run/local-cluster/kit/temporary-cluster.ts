import fs from "node:fs";
import { NodeChild } from "../node-child.ts";
import { nodeDirectory, nodePaths } from "../node-paths.ts";
import { TemporaryDirectory } from "./temporary-directory.ts";

/** More would only compete for the cores. */
const SPAWNED_MAX = 7;

/** The directory of a cluster that is thrown away, and the processes that load their code while its files are written. */
export class TemporaryCluster {
  /** By node id. */
  readonly spawned = new Map<number, NodeChild>();
  readonly #directory = new TemporaryDirectory();
  #discarded: Promise<void> | undefined;

  get path(): string {
    return this.#directory.path;
  }

  /** `nodes` is the user's option, which has not been checked yet. */
  spawnAhead(nodes: number, hasFaults: boolean): void {
    if (!Number.isInteger(nodes) || nodes > SPAWNED_MAX) return;
    for (let id = 1; id <= nodes; id++) {
      fs.mkdirSync(nodeDirectory(this.path, id));
      this.spawned.set(id, new NodeChild(nodePaths(this.path, id), { hasFaults, isAlone: nodes === 1 }));
    }
  }

  /** Kills the processes that are left, and removes the directory. */
  discard(): Promise<void> {
    const discard = async (): Promise<void> => {
      for (const child of this.spawned.values()) child.kill("SIGKILL");
      for (const child of this.spawned.values()) await child.ended;
      await this.#directory.remove();
    };
    return (this.#discarded ??= discard());
  }
}
