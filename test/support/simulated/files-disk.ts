import type { Disk } from "../../../src/host/disk.ts";
import { OperationalError } from "../../../src/lib/error.ts";

/** Files by path, for code that only reads them. Text is saved as UTF-8, and reading an error throws it. */
export function filesDisk(files: Readonly<Record<string, string | Buffer | Error>>): Pick<Disk, "readFile"> {
  return {
    readFile: (path) => {
      const file = files[path] ?? new OperationalError("ENOENT", `no ${path}`);
      return file instanceof Error ? Promise.reject(file) : Promise.resolve(Buffer.from(file));
    },
  };
}
