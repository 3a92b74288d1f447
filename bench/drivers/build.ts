import { existsSync, mkdirSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { packageRoot } from "../../test/support/harness/package-root.ts";
import { run } from "../../test/support/harness/processes.ts";

const KAFKA = ["-lrdkafka"];

/** Each driver with its libraries. */
const DRIVERS = {
  replay: ["-llz4", "-lzstd"],
  produce: KAFKA,
  consume: KAFKA,
  latency: KAFKA,
  transactions: KAFKA,
  usable: KAFKA,
  touch: [],
} as const;

export type Driver = keyof typeof DRIVERS;

const SOURCES = join(packageRoot, "bench/drivers");
const BUILT = join(packageRoot, ".cache/bench-drivers");

/** Files that gcc needs, each with its Debian package. */
const NEEDED: readonly (readonly [path: string, aptPackage: string])[] = [
  ["/usr/bin/gcc", "gcc libc6-dev"],
  ["/usr/include/librdkafka/rdkafka.h", "librdkafka-dev"],
  ["/usr/include/lz4frame.h", "liblz4-dev"],
  ["/usr/include/zstd.h", "libzstd-dev"],
  ["/usr/bin/java", "default-jre-headless"],
  ["/usr/bin/mvn", "maven"],
];

/** Says how to install the missing packages; undefined if none is missing. */
export function whatIsMissing(): string | undefined {
  const onPath = (path: string): boolean =>
    existsSync(path) ||
    (path.startsWith("/usr/bin/") &&
      (process.env["PATH"] ?? "")
        .split(":")
        .some((directory) => existsSync(join(directory, path.slice("/usr/bin/".length)))));
  const packages = NEEDED.filter(([path]) => !onPath(path)).map(([, aptPackage]) => aptPackage);
  return packages.length === 0
    ? undefined
    : `packages are missing. Install them:\n\n    apt-get install -y ${packages.join(" ")}\n`;
}

/** Call it before measuring, or the compiler's time counts as a client's. */
export async function buildDrivers(): Promise<void> {
  await Promise.all((Object.keys(DRIVERS) as Driver[]).map(built));
}

/** The path of a driver's executable. Compiles it if it is missing or older than its sources. */
export async function built(driver: Driver): Promise<string> {
  const program = join(BUILT, driver);
  const sources = [`${driver}.c`, ...readdirSync(SOURCES).filter((name) => name.endsWith(".h"))].map((name) =>
    join(SOURCES, name),
  );
  const newest = Math.max(...sources.map((source) => statSync(source).mtimeMs));
  if (existsSync(program) && statSync(program).mtimeMs > newest) return program;
  mkdirSync(BUILT, { recursive: true });
  const { code, stderr } = await run(
    "gcc",
    ["-O2", "-Wall", "-Wextra", "-o", program, join(SOURCES, `${driver}.c`), ...DRIVERS[driver], "-lpthread"],
    { timeoutMs: 120_000 },
  );
  if (code !== 0) throw new Error(`gcc can't build ${driver}.c:\n${stderr}`);
  return program;
}
