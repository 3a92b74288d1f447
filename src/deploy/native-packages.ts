import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { join, relative } from "node:path";
import { extract } from "tar";
import { checkBinary, tarballError, type Architecture } from "./bare-server.ts";
import { NATIVE_PINS, type Pin } from "./downloads/pins.ts";
import type { Runtime } from "./runtime.ts";

export interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly engines?: { readonly node?: string };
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

export function isBinaryFor(packageName: string, architecture: Architecture): boolean {
  return packageName.endsWith(`-linux-${architecture}-gnu`) || packageName === `@koromix/koffi-linux-${architecture}`;
}

/**
 * Copies the dependencies of the package in `from` to `to`/node_modules, with the binaries for the runtime's
 * architecture and no others. Returns each package's licence, by NAME-VERSION.
 */
export function copyDependencies(from: string, to: string, { architecture, packages }: Runtime): Map<string, Buffer> {
  const licenses = new Map<string, Buffer>();

  function copyBelow(source: string, target: string, ancestors: readonly string[]): void {
    const { dependencies = {}, optionalDependencies = {} } = readManifest(source);
    for (const name of Object.keys(dependencies)) {
      const installed = findPackage(source, name);
      if (installed === undefined) throw tarballError(`the package ${name} is not installed in ${from}: ${REMEDY}`);
      if (ancestors.includes(installed)) continue;
      const copy = join(target, "node_modules", name);
      copyPackage(installed, copy, architecture);
      licenses.set(`${name.replace(/^@/, "").replace("/", "-")}-${readManifest(copy).version}`, licenseOf(installed));
      copyBelow(installed, copy, [...ancestors, installed]);
    }
    // A package for each platform, under the licence of the package that lists them. Koffi's is among the bundled ones.
    for (const [name, version] of Object.entries(optionalDependencies)) {
      if (!isBinaryFor(name, architecture)) continue;
      const [installed, copy] = [findPackage(source, name), join(target, "node_modules", name)];
      const fetched = packages?.get(name);
      if (fetched !== undefined) unpack(fetched, copy);
      else if (installed !== undefined) copyPackage(installed, copy, architecture);
      if (!existsSync(copy) || readManifest(copy).version !== version)
        throw tarballError(`the package ${name}@${version} is not installed in ${from}: ${REMEDY}`);
      rmSync(join(copy, `musl_${architecture}`), { recursive: true, force: true });
    }
  }

  copyBelow(from, to, []);
  for (const name of Object.keys(readManifest(from).dependencies ?? {}))
    checkBinaries(name, join(to, "node_modules", name), architecture);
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

function copyPackage(from: string, to: string, architecture: Architecture): void {
  const isWanted = (path: string): boolean => {
    const [top, platform] = relative(from, path).split("/");
    if (top === "prebuilds") return platform === undefined || platform === `linux-${architecture}`;
    return top !== "node_modules";
  };
  cpSync(from, to, { recursive: true, dereference: true, filter: isWanted });
}

function unpack(archive: Buffer, to: string): void {
  mkdirSync(to, { recursive: true });
  extract({ cwd: to, strip: 1, strict: true, preserveOwner: false, sync: true }).end(archive);
}

function licenseOf(directory: string): Buffer {
  const name = readdirSync(directory).find((each) => /^licen[cs]e/i.test(each));
  if (name === undefined) throw tarballError(`${directory} has no licence file, so it cannot be shipped: ${REMEDY}`);
  return readFileSync(join(directory, name));
}

/** Every direct dependency is one because it has native code. */
function checkBinaries(name: string, directory: string, architecture: Architecture): void {
  const found = readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".node"))
    .map((path) => checkBinary(readFileSync(join(directory, path)), `${name}/${path}`, REMEDY));
  if (found.length === 0 || found.some((each) => each !== architecture))
    throw tarballError(`the package ${name} has no binary for linux-${architecture}: ${REMEDY}`);
}
