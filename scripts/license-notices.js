import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";

const PACKAGE = /^.*node_modules[/\\]((?:@[^/\\]+[/\\])?[^/\\]+)/;

/** A package may ship a bundle of its own. Its source map, or the comments of its bundler, name what is in it. */
function inlinedNames(path) {
  if (!/\.[cm]?js$/.test(path) || !existsSync(path)) return [];
  const sources = existsSync(`${path}.map`) ? (JSON.parse(readFileSync(`${path}.map`, "utf8")).sources ?? []) : [];
  const comments = readFileSync(path, "utf8").match(/^\s*\/\/(?:#region)? \S*node_modules\/\S+$/gm) ?? [];
  return [...sources, ...comments].flatMap((source) => PACKAGE.exec(source)?.[1] ?? []);
}

function inlinedDirectories(path) {
  return [...new Set(inlinedNames(path))].map((name) => {
    for (let from = dirname(path); from !== dirname(from); from = dirname(from))
      if (existsSync(join(from, "node_modules", name))) return join(from, "node_modules", name);
    throw new Error(`${path} inlines ${name}, whose licence is not installed: add it to devDependencies`);
  });
}

/** The licences of the packages that these bundled files belong to, and of those that they inline. */
export function licenseNotices(base, files) {
  const paths = [...new Set(files)].filter((file) => PACKAGE.test(file)).map((file) => resolve(base, file));
  const directories = new Set(paths.flatMap((path) => [PACKAGE.exec(path)[0], ...inlinedDirectories(path)]));
  const notices = [...directories].map((directory) => {
    const read = (name) => readFileSync(join(directory, name), "utf8");
    const { name, version, license } = JSON.parse(read("package.json"));
    const file = readdirSync(directory).find((each) => /^licen[cs]e/i.test(each));
    // The Unlicense puts a work in the public domain, and asks for no notice.
    if (file === undefined && license === "Unlicense") return `${name} ${version} (${license})\n`;
    const kept = join(import.meta.dirname, "licenses", `${name.replace("@", "").replace("/", "-")}.txt`);
    if (file === undefined && !existsSync(kept))
      throw new Error(`${name} is bundled, but has no licence file. Put its licence into ${kept}`);
    const text = file === undefined ? readFileSync(kept, "utf8") : read(file);
    return `${name} ${version} (${license})\n\n${text.trim()}\n`;
  });
  return notices.toSorted().join(`\n${"-".repeat(80)}\n\n`);
}
