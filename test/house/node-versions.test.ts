import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";

/** The types of Node.js 20 have these, but 21 or the first releases of 22 do not. */
const BACKPORTED = [
  /\b(getBuiltinModule|URL\.parse|crypto\.hash|zlib\.crc32|loadEnvFile)\(/,
  /\ballowPartialTrustChain\b/,
  /import \{[^}]*\b(hash|crc32|styleText|parseEnv|duplexPair)\b[^}]*\} from "node:/,
];

test("only the files with fallbacks use what some supported versions of Node.js lack", () => {
  const root = join(packageRoot, "src");
  const users = readdirSync(root, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".ts") && !/\.test\.ts$|testing/.test(path))
    .filter((path) => {
      const source = readFileSync(join(root, path), "utf8");
      return BACKPORTED.some((pattern) => pattern.test(source));
    });
  expect(users.toSorted()).toEqual(["host/real/tls/tls-anchors.ts", "lib/node-fallbacks.ts"]);
});
