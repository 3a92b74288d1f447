import { cpSync, existsSync, readdirSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { join, relative } from "node:path";
import { checkBinary, tarballError, type Architecture } from "./bare-server.ts";
import type { Packages } from "./downloads/fetch.ts";
import { unpack } from "./downloads/unpack.ts";
import { NATIVE_PINS, type Pin } from "./downloads/pins.ts";

export interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
}

const REMEDY = "reinstall the dependencies (npm ci)";

export function readManifest(directory: string): Manifest {
  return JSON.parse(readFileSync(join(directory, "package.json"), "utf8")) as Manifest;
}

export function uninstalledPins(packageRoot: string, architecture: Architecture): Pin[] {
  return NATIVE_PINS[architecture].filter(({ name }) => findPackage(packageRoot, name) === undefined);
}

/** A system and a processor, by Node's names. */
export type Platform = `${"linux" | "darwin"}-${Architecture}` | "win32-x64";

export function isBinaryFor(packageName: string, platform: Platform): boolean {
  return packageName.replace(/-(gnu|msvc)$/, "").endsWith(`-${platform}`);
}

export interface Target {
  readonly platform: Platform;
  /** Native packages that are shipped in place of the installed ones. */
  readonly packages: Packages | undefined;
  /** What to keep of a package that holds the binaries of all platforms. */
  readonly prebuilds: readonly Platform[];
  /** Keeps what npm has hoisted at the top, because Windows limits a path to 260 characters. */
  readonly hoists: boolean;
}

/**
 * Copies the dependencies of the package in `from` to `to`/node_modules, with the target's binaries and no others.
 * Returns each package's licence, by NAME-VERSION.
 */
export function copyDependencies(
  from: string,
  to: string,
  { platform, packages, prebuilds, hoists }: Target,
): Map<string, Buffer> {
  const licenses = new Map<string, Buffer>();

  function copyBelow(source: string, target: string, ancestors: readonly string[]): void {
    const { dependencies = {}, optionalDependencies = {} } = readManifest(source);
    for (const name of Object.keys(dependencies)) {
      const installed = findPackage(source, name);
      if (installed === undefined) throw tarballError(`the package ${name} is not installed in ${from}: ${REMEDY}`);
      if (ancestors.includes(installed)) continue;
      const isAtTop = hoists && installed === findPackage(from, name);
      const copy = join(isAtTop ? to : target, "node_modules", name);
      copyPackage(installed, copy, prebuilds);
      licenses.set(`${name.replace(/^@/, "").replace("/", "-")}-${readManifest(copy).version}`, licenseOf(installed));
      copyBelow(installed, copy, [...ancestors, installed]);
    }
    // A package for each platform, under the licence of the package that lists them. Koffi's is among the bundled ones.
    for (const [name, version] of Object.entries(optionalDependencies)) {
      if (!isBinaryFor(name, platform)) continue;
      const [installed, copy] = [findPackage(source, name), join(target, "node_modules", name)];
      const fetched = packages?.get(name);
      if (fetched !== undefined) unpack(fetched, copy);
      else if (installed !== undefined) copyPackage(installed, copy, prebuilds);
      if (!existsSync(copy) || readManifest(copy).version !== version)
        throw tarballError(`the package ${name}@${version} is not installed in ${from}: ${REMEDY}`);
      rmSync(join(copy, platform.replace("linux-", "musl_")), { recursive: true, force: true });
    }
  }

  copyBelow(from, to, []);
  return licenses;
}

/** `require.resolve` cannot do this: a package need not export its package.json. */
function findPackage(dependent: string, name: string): string | undefined {
  const found = createRequire(join(realpathSync(dependent), "package.json"))
    .resolve.paths(name)
    ?.map((modules) => join(modules, name))
    .find((directory) => existsSync(join(directory, "package.json")));
  return found === undefined ? undefined : realpathSync(found);
}

function copyPackage(from: string, to: string, prebuilds: readonly string[]): void {
  const isWanted = (path: string): boolean => {
    const [top, platform] = relative(from, path).split("/");
    if (top === "prebuilds") return platform === undefined || prebuilds.includes(platform);
    return top !== "node_modules";
  };
  cpSync(from, to, { recursive: true, dereference: true, filter: isWanted });
}

function licenseOf(directory: string): Buffer {
  const name = readdirSync(directory).find((each) => /^licen[cs]e/i.test(each));
  if (name === undefined) throw tarballError(`${directory} has no licence file, so it cannot be shipped: ${REMEDY}`);
  return readFileSync(join(directory, name));
}

/** Every direct dependency is one because it has native code. */
export function checkDependencies(root: string, architecture: Architecture): void {
  for (const name of Object.keys(readManifest(root).dependencies ?? {}))
    checkBinaries(name, join(root, "node_modules", name), architecture);
}

function checkBinaries(name: string, directory: string, architecture: Architecture): void {
  const found = readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".node"))
    .map((path) => checkBinary(readFileSync(join(directory, path)), `${name}/${path}`, REMEDY));
  if (found.length === 0 || found.some((each) => each !== architecture))
    throw tarballError(`the package ${name} has no binary for linux-${architecture}: ${REMEDY}`);
}
