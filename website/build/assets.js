import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { licenseNotices } from "../../scripts/license-notices.js";
import { ROOT } from "./pages.js";

const WEBSITE = join(ROOT, "website");

/** Bundles the script, and the styles with the console's colours, fonts and icon. */
export async function writeAssets(directory) {
  const { metafile } = await build({
    absWorkingDir: WEBSITE,
    entryPoints: { site: "browser/main.js", style: "styles/index.css", icon: "../src/console/web/icon.svg" },
    outdir: directory,
    // The console's styles name the fonts' packages, which the repository's root may not have installed.
    nodePaths: [join(WEBSITE, "node_modules")],
    loader: { ".woff2": "file", ".svg": "copy" },
    format: "iife",
    bundle: true,
    minify: true,
    metafile: true,
  });
  writeFileSync(join(directory, "licenses.txt"), licenseNotices(WEBSITE, Object.keys(metafile.inputs)));
}
