import { createRequire } from "node:module";
import process from "node:process";
import { IS_BUNDLED } from "./build.ts";
import { OperationalError } from "./error.ts";

export const ERR_NATIVE_MODULE = "ERR_NATIVE_MODULE";

/**
 * A package with native code, loaded on first use: each costs some ten milliseconds. The returned function throws
 * ERR_NATIVE_MODULE if the package, or its binary for this platform, is missing or cannot be loaded.
 */
export function nativeModule<T>(name: string, load = (require: NodeJS.Require): unknown => require(name)): () => T {
  let loaded: T | undefined;
  return () => {
    try {
      return (loaded ??= load(createRequire(import.meta.url)) as T);
    } catch (error) {
      throw new OperationalError(
        ERR_NATIVE_MODULE,
        `the native binary of the package ${name} for ${process.platform}-${process.arch} is missing or cannot be loaded: ` +
          "reinstall on this machine, with optional dependencies (npm install --include=optional), " +
          "and check the supported systems in the README",
        { cause: error },
      );
    }
  };
}

/**
 * One of the `separateLibraries` of scripts/bundle-options.js. Unlike `import()`, this loads it synchronously, which
 * keeps the simulation deterministic.
 */
export function separateLibrary<T>(name: string): T {
  return createRequire(import.meta.url)(IS_BUNDLED ? `./${name}.js` : name) as T;
}
