import { readdirSync } from "node:fs";
import { join } from "node:path";
import { packageRoot } from "./package-root.ts";

const NOT_SOURCE = /^(node_modules|dist|release|odradek-data|\.cache|\.git|.*\.log|.*\.tgz)$/;

function filesIn(folder: string): string[] {
  return readdirSync(join(packageRoot, folder), { withFileTypes: true })
    .filter(({ name }) => !NOT_SOURCE.test(name))
    .flatMap((entry) =>
      entry.isDirectory() ? filesIn(`${folder}${entry.name}/`) : entry.isFile() ? folder + entry.name : [],
    );
}

/** Relative to the package's root. Fixtures are left out, because they are what earlier releases wrote. */
export function projectFiles(): string[] {
  return filesIn("").filter((path) => !path.startsWith("test/fixtures/"));
}
