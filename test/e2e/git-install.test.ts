import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, expect, test } from "vitest";
import { run, temporaryDirectory, type Finished } from "../support/processes.ts";

const ROOT = resolve(import.meta.dirname, "../..");
const BUILT = "dist/bundle/odradek.js";
const place = temporaryDirectory();
afterAll(() => place.remove());

test("npm builds the package where it is installed from git, and not where its own dependencies are", async () => {
  const [origin, user] = [join(place.path, "origin"), join(place.path, "user")];
  for (const path of [join(origin, "src"), user]) mkdirSync(path, { recursive: true });
  // The same package, but for what it depends on and what its build makes.
  const {
    dependencies: _none,
    devDependencies: _neither,
    ...manifest
  } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as {
    dependencies: unknown;
    devDependencies: unknown;
    scripts: Record<string, string>;
  };
  manifest.scripts["build"] = `mkdir -p dist/bundle && echo built > ${BUILT}`;
  writeFileSync(join(origin, "package.json"), JSON.stringify(manifest));
  writeFileSync(join(origin, "src/index.ts"), "");
  for (const path of [".gitignore", "bin", "scripts"])
    cpSync(join(ROOT, path), join(origin, path), { recursive: true });
  writeFileSync(join(user, "package.json"), "{}");

  const npm = (cwd: string, ...packages: readonly string[]): Promise<Finished> =>
    run("npm", ["install", "--offline", "--no-audit", "--no-fund", ...packages], { cwd });
  expect(await npm(origin)).toMatchObject({ code: 0 });
  expect(existsSync(join(origin, BUILT))).toBe(false);
  expect(
    await run(
      "sh",
      ["-ec", "git init -q; git add -A; git -c user.name=test -c user.email=test@localhost commit -qm test"],
      { cwd: origin },
    ),
  ).toMatchObject({ code: 0 });
  expect(await npm(user, `git+file://${origin}`)).toMatchObject({ code: 0 });
  expect(existsSync(join(user, "node_modules/odradek", BUILT))).toBe(true);
});
