import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import { FLOOR, isBelowFloor } from "../../src/run/deploy/engine/floor.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { RELEASES } from "../releases.ts";

const source = (path: string): string => readFileSync(join(packageRoot, "test", path), "utf8");

describe.each(RELEASES)("release $commit, of format $format", ({ commit, version, fixtures, upgrades }) => {
  test("has a fixture, and a test that opens it", () => {
    expect(Object.keys(fixtures)).not.toEqual([]);
    for (const [name, opener] of Object.entries(fixtures)) {
      expect(readdirSync(join(packageRoot, "test/fixtures"))).toContain(name);
      // A test of several releases builds the name from its list of commits.
      const code = source(opener).replaceAll("${commit}", source(opener).includes(`"${commit}"`) ? commit : "");
      expect(code.includes(`test/fixtures/${name}`), `${opener} opens ${name}`).toBe(true);
    }
  });

  test("has a test that upgrades it while it runs, unless it is below the floor", () => {
    expect(upgrades.length === 0).toBe(isBelowFloor({ engine: "odradek", version }));
    for (const path of upgrades)
      for (const text of [`"${commit}"`, "earlierRelease(commit)"])
        expect(source(path).includes(text), `${path} has ${text}`).toBe(true);
  });
});

test("the floor is a release", () => {
  expect(RELEASES.map(({ version }) => version)).toContain(FLOOR);
});

test("charts/odradek/Chart.yaml has the version of package.json", () => {
  const { version } = JSON.parse(source("../package.json"));
  expect(parse(source("../charts/odradek/Chart.yaml"))).toMatchObject({ version, appVersion: version });
});
