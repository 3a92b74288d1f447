import { join } from "node:path";
import process from "node:process";
import { packageRoot } from "./package-root.ts";

/**
 * Caches downloads and builds. Set it to a directory outside the project to share it between clean
 * checkouts.
 */
export const CACHE = process.env["ODRADEK_TEST_CACHE"] ?? join(packageRoot, ".cache");
