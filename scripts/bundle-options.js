import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "rolldown";
import { identifyBuild } from "./identify-build.js";

export const base = join(import.meta.dirname, "..");
export const outdir = join(base, "dist/bundle");
export const identity = identifyBuild(base);
const { dependencies } = JSON.parse(readFileSync(join(base, "package.json"), "utf8"));

/** Few runs need these libraries, and inside the programs they would cost every run time and memory. By bundle name. */
export const separateLibraries = {
  "node-forge": "node-forge",
  jose: "jose",
  "https-proxy-agent": "https-proxy-agent",
  re2js: "re2js",
  "fastest-levenshtein": "fastest-levenshtein",
  prompts: "@clack/prompts",
};
const alias = Object.fromEntries(Object.entries(separateLibraries).map(([file, name]) => [name, `./${file}.js`]));

/** Our own modules that bring a large library. They are loaded with import(). By bundle name. */
export const separateModules = { "apply-file": join(base, "src/apply/file/text.ts") };
const separating = {
  name: "separate-modules",
  resolveId: {
    filter: { id: [/\/text\.ts$/, ...Object.keys(alias).map((name) => new RegExp(`^${name}$`))] },
    handler(path, importer, { kind }) {
      const name = Object.keys(separateModules).find((one) => separateModules[one] === join(importer, "..", path));
      const id = kind === "dynamic-import" && name !== undefined ? `./${name}.js` : alias[path];
      return id === undefined ? undefined : { id, external: true };
    },
  },
};

/** Otherwise each file that imports the default would copy all properties of `process` when it loads. */
const globalProcess = {
  name: "global-process",
  resolveId: {
    filter: { id: /^node:process$/ },
    handler: (_id, importer) => (importer.endsWith(".ts") ? "\0process" : undefined),
  },
  load: { filter: { id: /^\0process$/ }, handler: () => "export default process;" },
};

/** bundle-entry.cjs reads one byte per character. */
function escapeNonAscii(code) {
  return code.replace(/[\u0080-\uffff]/g, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/**
 * Writes a bundle for Node.js. Resolves with the name of its first file, and with the files that went in.
 * With `isSplit`, whatever only an import() needs goes into further files. A code cache is named after its file, so
 * `hasHash` keeps it from being used with other code.
 */
export async function writeBundle(
  name,
  input,
  { hasHash = false, isSplit = false, isSeparate = false, inject, target = "node26" } = {},
) {
  const { output } = await build({
    cwd: base,
    input,
    platform: "node",
    tsconfig: false,
    external: Object.keys(dependencies),
    makeAbsoluteExternalsRelative: false,
    plugins: isSeparate ? [] : [separating, globalProcess],
    transform: { target, inject, define: { BUNDLED_BUILD: JSON.stringify(identity) } },
    // None of our modules is imported for what it does when it loads.
    treeshake: {
      moduleSideEffects: [
        { test: /\.ts$/, sideEffects: false },
        { external: true, sideEffects: false },
      ],
    },
    preserveEntrySignatures: "allow-extension",
    // Whether a module is needed at once depends on the program.
    checks: { ineffectiveDynamicImport: false },
    onLog: (level, log, report) => report(level === "warn" ? "error" : level, log),
    write: false,
    output: {
      // CommonJS loads in half the time of an ES module, can use a code cache, and works in jest without configuration.
      format: "cjs",
      exports: "named",
      strict: true,
      // A script that is run from a code cache cannot use import().
      dynamicImportInCjs: false,
      codeSplitting: isSplit,
      entryFileNames: hasHash ? `${name}-[hash].js` : `${name}.js`,
      chunkFileNames: `${name}.[name]-[hash].js`,
      hashCharacters: "hex",
      comments: { jsdoc: false, annotation: false },
    },
  });
  for (const { fileName, code } of output) writeFileSync(join(outdir, fileName), escapeNonAscii(code));
  return { file: output[0].fileName, inputs: output.flatMap(({ moduleIds }) => moduleIds) };
}
