import { createRequire } from "node:module";

// package.json is two levels up from both src/cli and dist/bundle.
export const { version: VERSION } = createRequire(import.meta.url)("../../package.json") as {
  readonly version: string;
};
