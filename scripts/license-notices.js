import { readdirSync, readFileSync } from "node:fs";
import { resolve } from "node:path";

/** The licences of the packages that these bundled files belong to. */
export function licenseNotices(base, files) {
  const directories = new Set(files.flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file) ?? []));
  const notices = [...directories].map((directory) => {
    const read = (name) => readFileSync(resolve(base, directory, name), "utf8");
    const { name, version, license } = JSON.parse(read("package.json"));
    const file = readdirSync(resolve(base, directory)).find((each) => /^licen[cs]e/i.test(each));
    // The Unlicense puts a work in the public domain, and asks for no notice.
    if (file === undefined && license === "Unlicense") return `${name} ${version} (${license})\n`;
    if (file === undefined) throw new Error(`${name} is bundled, but has no licence file`);
    return `${name} ${version} (${license})\n\n${read(file).trim()}\n`;
  });
  return notices.toSorted().join(`\n${"-".repeat(80)}\n\n`);
}
