import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { packageRoot } from "../../../../test/support/harness/package-root.ts";
import { isBinaryFor } from "../native-packages.ts";
import { WHEEL_PINS } from "../wheels/pins.ts";
import { PLATFORMS } from "../wheels/wheel.ts";

type Locked = Record<string, { readonly version: string; readonly integrity: string; readonly dev?: boolean }>;

test.each(PLATFORMS)("the native packages for %s are pinned as in package-lock.json", (platform) => {
  const packages: Locked = JSON.parse(readFileSync(join(packageRoot, "package-lock.json"), "utf8")).packages;
  const locked = Object.entries(packages)
    .filter(([path, { dev }]) => dev !== true && isBinaryFor(path.replace(/.*node_modules\//, ""), platform))
    .map(([path, { version, integrity }]) => ({ name: path.replace(/.*node_modules\//, ""), version, integrity }));
  expect(WHEEL_PINS[platform]).toMatchObject(locked);
});
