import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";

const BLANKET_CATCH = /\.catch\(\s*(async )?\(\) =>/g;

/** One in each file, with the reason why it can't hide a bug. */
const ALLOWED = {
  "console/web/ui/client.ts": "it covers only the browser's JSON parser",
  "kafka/security/acl/acl-store.ts": "the callers get the same rejection",
  "lib/error.ts": "it defines settled()",
};

test("a catch says what it expects, with ignoreCodes, ignoreOperational or settled of lib/error.ts", () => {
  const source = join(packageRoot, "src");
  const found = readdirSync(source, { recursive: true, encoding: "utf8" })
    .filter((name) => /(?<!\.test)\.tsx?$/.test(name))
    .flatMap((name) => Array.from(readFileSync(join(source, name), "utf8").matchAll(BLANKET_CATCH), () => name));
  expect(found.toSorted()).toEqual(Object.keys(ALLOWED));
});
