// Writes the HTTP servers into dist/bundle: the processes of the console and the registry, and the browser's files.
// Run it alone to rebuild only these.
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import process from "node:process";
import { build } from "esbuild";
import { base, outdir, writeBundle } from "./bundle-options.js";

const web = "src/console/web";

async function bundleBrowser() {
  const directory = join(outdir, "console");
  rmSync(directory, { recursive: true, force: true });
  const { metafile } = await build({
    absWorkingDir: base,
    outdir: directory,
    entryPoints: [`${web}/main.tsx`, `${web}/icon.svg`],
    entryNames: "[name]-[hash]",
    bundle: true,
    minify: true,
    format: "esm",
    target: ["chrome123", "firefox120", "safari17.5"],
    jsx: "automatic",
    charset: "utf8",
    loader: { ".woff2": "file", ".svg": "copy" },
    legalComments: "none",
    metafile: true,
    logLevel: "warning",
  });
  const names = Object.keys(metafile.outputs).map((path) => basename(path));
  const page = readFileSync(join(base, web, "index.html"), "utf8").replace(
    /(?<=\/assets\/)(\w+)(\.\w+)/g,
    (_, name, extension) => names.find((each) => each.startsWith(`${name}-`) && each.endsWith(extension)),
  );
  writeFileSync(join(directory, "index.html"), page);
  return Object.keys(metafile.inputs);
}

async function bundleProcesses() {
  const bundles = ["console", "registry"].map((name) =>
    writeBundle(`${name}-process`, `src/${name}/${name}-process.ts`),
  );
  return (await Promise.all(bundles)).flatMap(({ inputs }) => inputs);
}

/** Resolves with the files that went in. */
export async function bundleConsole() {
  return (await Promise.all([bundleBrowser(), bundleProcesses()])).flat();
}

if (process.argv[1] === import.meta.filename) await bundleConsole();
