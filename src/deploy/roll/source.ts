import { createHash } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { problem, type Finding } from "../../admin/finding.ts";
import { BUILD_FILE, buildIn } from "../../lib/build.ts";
import { OperationalError } from "../../lib/error.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { inspectTarball } from "../engine/inspect-tarball.ts";
import { tarballProblems } from "../engine/problems.ts";
import { readManifest } from "../native-packages.ts";
import { engineFindings, type Offer } from "../preflight/release.ts";
import { runningRuntime, type Runtime } from "../runtime.ts";
import { writeTarball } from "../tarball.ts";

export interface Archive {
  readonly path: string;
  readonly topDirectory: string;
}

/** Where the release comes from: the tarball that the cluster file names, or else the running package. */
export interface Source {
  /** Undefined if a finding is a problem. */
  readonly offer: Offer | undefined;
  readonly findings: readonly Finding[];
  /** Calls `use` with the tarball, which is built only now. */
  readonly withArchive: (use: (archive: Archive) => Promise<void>) => Promise<void>;
}

/** The package's code, native modules and manual. */
const PACKAGE_BYTES = 30 * 1024 * 1024;

export async function sourceOf(spec: ClusterSpec, packageRoot: string): Promise<Source> {
  if (spec.tarball === undefined) return ownPackage(spec, packageRoot);
  try {
    const tarball = await inspectTarball(spec.tarball);
    const { engine, version, build, sha256: fingerprint, architecture, unpackedBytes } = tarball;
    const offer = {
      release: { engine, version, build, fingerprint },
      architecture,
      unpackedBytes,
      obstacle: undefined,
    };
    return {
      offer: engine === spec.engine ? offer : undefined,
      findings: engineFindings(tarballProblems(spec, tarball)),
      withArchive: (use) => use(tarball),
    };
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    return {
      offer: undefined,
      findings: [problem("tarball", error.message, "")],
      withArchive: () => Promise.reject(error),
    };
  }
}

function ownPackage({ file }: ClusterSpec, packageRoot: string): Source {
  const release = {
    engine: "odradek",
    version: readManifest(packageRoot).version,
    build: buildIn(readFileSync(join(packageRoot, BUILD_FILE), "utf8")),
    fingerprint: fingerprintOf(packageRoot),
  } as const;
  let runtime: Runtime;
  try {
    runtime = runningRuntime();
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    const obstacle =
      `The servers can't use this machine's Node.js: ${error.message.replace(/: give .*/, "")}. Run odradek with a ` +
      `Node.js from nodejs.org on Linux, or name a tarball from "npm run dist -- --node ARCHIVE" in ${file}.`;
    const offer = { release, architecture: undefined, unpackedBytes: 0, obstacle };
    return { offer, findings: [], withArchive: () => Promise.reject(error) };
  }
  const { architecture, binary } = runtime;
  return {
    offer: { release, architecture, unpackedBytes: binary.length + PACKAGE_BYTES, obstacle: undefined },
    findings: [],
    async withArchive(use) {
      const directory = mkdtempSync(join(tmpdir(), "odradek-release-"));
      const remove = (): void => rmSync(directory, { recursive: true, force: true });
      // An interrupt ends the process during the upload.
      process.once("exit", remove);
      try {
        const { path, name } = await writeTarball({ packageRoot, runtime, directory });
        await use({ path, topDirectory: name });
      } finally {
        process.off("exit", remove);
        remove();
      }
    },
  };
}

/** Of the code alone: a tarball's own checksum differs with each build, and with the operator's Node.js. */
function fingerprintOf(packageRoot: string): string {
  const hash = createHash("sha256");
  for (const folder of ["bin", "dist/bundle"])
    for (const entry of readdirSync(join(packageRoot, folder), { withFileTypes: true }).toSorted((a, b) =>
      a.name < b.name ? -1 : 1,
    ))
      if (entry.isFile() && !/\.compiled|^odradek$/.test(entry.name))
        hash.update(`${entry.name}\n`).update(readFileSync(join(packageRoot, folder, entry.name)));
  return hash.digest("hex");
}
