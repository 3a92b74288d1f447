import { readdirSync, readFileSync } from "node:fs";
import { extname, join } from "node:path";

const TYPES: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
  ".woff2": "font/woff2",
};

/** The browser's files by name. Only these are served, so no request can name another file. */
export type Assets = ReadonlyMap<string, Uint8Array<ArrayBuffer>>;

export function readAssets(directory: string): Assets {
  return new Map(readdirSync(directory).map((name) => [name, readFileSync(join(directory, name))]));
}

/** Makes the page load its files from below the base path. */
export function assetsAt(basePath: string, assets: Assets): Assets {
  const page = assets.get("index.html");
  if (page === undefined) return assets;
  const text = new TextDecoder().decode(page).replaceAll('"/assets/', `"${basePath}/assets/`);
  return new Map(assets).set("index.html", Buffer.from(text));
}

export function assetResponse(assets: Assets, name: string): Response | undefined {
  const body = assets.get(name);
  if (body === undefined) return undefined;
  // The other files have a hash of their content in their names.
  const cache = name === "index.html" ? "no-cache" : "max-age=31536000, immutable";
  return new Response(body, {
    headers: { "content-type": TYPES[extname(name)] ?? "application/octet-stream", "cache-control": cache },
  });
}
