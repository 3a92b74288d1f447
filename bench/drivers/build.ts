import { existsSync, mkdirSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { JAVA_17_HOME } from "../../test/support/apache/jvm.ts";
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

/** Strict C23 hides POSIX and Linux calls unless _GNU_SOURCE is defined. */
const FLAGS = ["-std=c23", "-D_GNU_SOURCE", "-O2", "-Wall", "-Wextra"];

const SOURCES = join(packageRoot, "bench/drivers");
const BUILT = join(packageRoot, ".cache/bench-drivers");

/** Each program with its release. Debian's are too old. */
const PROGRAMS = { gcc: "GCC 16", java: "Java 25", mvn: "Maven 3.10" };

/** Each file with its Debian package. */
const FILES = {
  "/usr/include/librdkafka/rdkafka.h": "librdkafka-dev",
  "/usr/include/lz4frame.h": "liblz4-dev",
  "/usr/include/zstd.h": "libzstd-dev",
  [JAVA_17_HOME]: "openjdk-17-jdk-headless",
};

/** Says what to install; undefined if nothing is missing. */
export function whatIsMissing(): string | undefined {
  const directories = (process.env["PATH"] ?? "").split(":");
  const isOnPath = (name: string): boolean => directories.some((directory) => existsSync(join(directory, name)));
  const programs = Object.entries(PROGRAMS).flatMap(([name, release]) => (isOnPath(name) ? [] : [release]));
  if (programs.length > 0) return `programs are missing. Put them on the PATH: ${programs.join(", ")}\n`;
  const packages = Object.entries(FILES).flatMap(([path, aptPackage]) => (existsSync(path) ? [] : [aptPackage]));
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
    [...FLAGS, "-o", program, join(SOURCES, `${driver}.c`), ...DRIVERS[driver], "-lpthread"],
    { timeoutMs: 120_000 },
  );
  if (code !== 0) throw new Error(`gcc can't build ${driver}.c:\n${stderr}`);
  return program;
}
