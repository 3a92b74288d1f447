import type { Listing, Remote } from "../../../src/disaster-recovery/backup/remote/remote.ts";
import { writeFileSync } from "../../../src/host/durable-file.ts";
import type { SimNode } from "../../../src/host/sim/node.ts";
import { OperationalError } from "../../../src/lib/error.ts";

/** Remote storage of the worst kind for a simulated machine: it writes in place, and can stop after any step. */
export class MemoryStorage {
  files = new Map<string, Buffer>();
  /** Runs before each change and each read of a file. */
  beforeStep: (path: string) => void = () => undefined;
  readonly #node: SimNode;

  constructor(node: SimNode) {
    this.#node = node;
  }

  failAfter(steps: number): void {
    let remaining = steps;
    this.beforeStep = () => {
      if (remaining-- <= 0) throw new OperationalError("ERR_BACKUP_REMOTE", "the connection was cut");
    };
  }

  folder(path = "remote:kafka"): Remote {
    return {
      path,
      subfolder: (name) => this.folder(`${path}/${name}`),
      list: async () => this.#list(`${path}/`),
      put: async (directory) => {
        const { disk } = this.#node.host;
        for (const { name } of await disk.readDirectory(directory)) {
          const content = await disk.readFile(`${directory}/${name}`);
          for (const bytes of [content.length >> 1, content.length]) {
            this.beforeStep(`${path}/${name}`);
            this.files.set(`${path}/${name}`, content.subarray(0, bytes));
          }
        }
      },
      get: async (names, directory) => {
        for (const name of names) {
          this.beforeStep(`${path}/${name}`);
          const content = this.files.get(`${path}/${name}`);
          if (content !== undefined) writeFileSync(this.#node.host.disk, `${directory}/${name}`, content);
        }
      },
      remove: async (names) => {
        for (const name of names) {
          this.beforeStep(`${path}/${name}`);
          this.files.delete(`${path}/${name}`);
        }
      },
    };
  }

  #list(prefix: string): Listing {
    const inside = [...this.files].filter(([path]) => path.startsWith(prefix));
    return new Map(inside.map(([path, content]) => [path.slice(prefix.length).replace(/\/.*/, "/"), content.length]));
  }
}
