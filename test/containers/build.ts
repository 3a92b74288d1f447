import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import process from "node:process";
import { rootFilesystem } from "../servers/root-filesystem.ts";
import { succeed } from "../servers/shell.ts";
import { artifact } from "../support/harness/artifacts.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { Engine, IMAGE } from "./engine.ts";

export const BUILD_MS_MAX = 1_800_000;
export const BASE_PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/** The Containerfile's defaults. Stand-ins take their names, so that no image registry is needed. */
const [BASE, BUILDER] = ["debian:bookworm-slim", "node:26-bookworm-slim"];
/** What debian:bookworm-slim leaves out too. */
const NOT_IN_BASE = [
  "usr/share/doc/*",
  "usr/share/info/*",
  "usr/share/locale/*",
  "usr/share/man/*",
  "var/lib/apt/lists/*",
  "var/cache/apt/*",
];

/** Writes the files of the stand-in for Debian's image, which come from debootstrap. */
export async function writeBase(archive: string): Promise<void> {
  const excluded = NOT_IN_BASE.map((pattern) => `--exclude=./${pattern}`);
  await succeed(["tar", "-C", await rootFilesystem([]), ...excluded, "-cf", archive, "."], { timeoutMs: BUILD_MS_MAX });
}

/** The path of this checkout's image, as `docker save` writes it. */
export async function imageArchive(): Promise<string> {
  const given = process.env["ODRADEK_TEST_IMAGE"];
  if (given !== undefined) return resolve(given);
  return artifact(
    { name: "image", extension: ".tar", otherInputs: readFileSync(import.meta.filename, "utf8") },
    buildImage,
  );
}

async function buildImage(directory: string): Promise<void> {
  // Another engine than the tests', whose containers must never have a route out.
  const engine = new Engine();
  try {
    await engine.open();
    await addStandIns(engine);
    const build = ["docker", "build", "-f", "Containerfile", "-t", IMAGE, "."];
    await engine.online(() => engine.succeed(build, { cwd: packageRoot, timeoutMs: BUILD_MS_MAX }));
    await engine.succeed(["docker", "save", "--output", join(directory, "image.tar"), IMAGE], {
      timeoutMs: BUILD_MS_MAX,
    });
  } finally {
    await engine.close();
  }
}

/** The builder is the base with this machine's Node.js and npm, its registry and its certificates. */
async function addStandIns(engine: Engine): Promise<void> {
  const slow = { timeoutMs: BUILD_MS_MAX };
  await writeBase(engine.path("base.tar"));
  await engine.succeed(["docker", "import", "--change", `ENV ${BASE_PATH}`, engine.path("base.tar"), BASE], slow);

  const context = engine.path("builder");
  mkdirSync(join(context, "local/bin"), { recursive: true });
  cpSync(process.execPath, join(context, "local/bin/node"), { dereference: true });
  const libatomic = /=> (\S+\/libatomic\S+)/.exec(await succeed(["ldd", process.execPath]))?.[1];
  if (libatomic !== undefined) cpSync(libatomic, join(context, "local/lib/libatomic.so.1"), { dereference: true });
  const npm = await succeed(["sh", "-c", 'dirname "$(readlink -f "$(command -v npm)")"']);
  cpSync(join(npm.trim(), ".."), join(context, "local/lib/npm"), { recursive: true, dereference: true });
  const certificates = process.env["NODE_EXTRA_CA_CERTS"];
  if (certificates !== undefined) cpSync(certificates, join(context, "local/ca.pem"), { dereference: true });
  const lines = [
    `FROM ${BASE}`,
    "COPY local /usr/local",
    "RUN ldconfig && ln -s ../lib/npm/bin/npm-cli.js /usr/local/bin/npm",
    `ENV npm_config_registry=${(await succeed(["npm", "config", "get", "registry"])).trim()}`,
    certificates === undefined ? "" : "ENV NODE_EXTRA_CA_CERTS=/usr/local/ca.pem",
  ];
  writeFileSync(join(context, "Dockerfile"), lines.join("\n"));
  await engine.succeed(["docker", "build", "-t", BUILDER, context], slow);
}
