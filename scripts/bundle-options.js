import { readFileSync } from "node:fs";
import { join } from "node:path";

export const base = join(import.meta.dirname, "..");
export const outdir = join(base, "dist/bundle");
const { dependencies, version } = JSON.parse(readFileSync(join(base, "package.json"), "utf8"));

/** esbuild's options for everything that runs on Node.js. */
export const nodeOptions = {
  absWorkingDir: base,
  outdir,
  bundle: true,
  platform: "node",
  target: "node20",
  // CommonJS loads in half the time of an ES module, can use a code cache, and works in jest without configuration.
  format: "cjs",
  // A script that is run from a code cache cannot use import().
  supported: { "dynamic-import": false },
  define: { "import.meta.url": "bundleUrl", BUNDLED_VERSION: JSON.stringify(version) },
  banner: { js: '"use strict";\nconst bundleUrl = require("node:url").pathToFileURL(__filename).href;' },
  external: [...Object.keys(dependencies), "./node-forge.js"],
  alias: { "node-forge": "./node-forge.js" },
  metafile: true,
  logLevel: "warning",
};
