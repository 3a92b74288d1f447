import { existsSync } from "node:fs";
import { dirname, join } from "node:path";

/** The root of this package, whether this file runs from source or from dist/. */
export const packageRoot = ((): string => {
  let directory = import.meta.dirname;
  while (!existsSync(join(directory, "package.json"))) directory = dirname(directory);
  return directory;
})();
