import { problem, warning, type Finding } from "../../admin/finding.ts";
import { sizeText } from "../../lib/wording.ts";
import type { Architecture } from "../bare-server.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import type { EngineProblem } from "../engine/problem.ts";
import { javaProblems, logDirectoryProblems } from "../engine/problems.ts";
import { releaseText } from "../plan/describe.ts";
import { isSameRelease } from "../plan/planned-server.ts";
import type { Release } from "../survey/facts.ts";
import type { Server } from "./servers.ts";

/** What is known of the tarball before it is built or uploaded. */
export interface Offer {
  readonly release: Release;
  /** Undefined if it runs on any. */
  readonly architecture: Architecture | undefined;
  readonly unpackedBytes: number;
  /** Why it can't be built, which matters only if a server needs it. */
  readonly obstacle: string | undefined;
}

const MACHINES: Readonly<Record<string, Architecture>> = { x86_64: "x64", aarch64: "arm64" };

/** Their messages already say what to do. */
export function engineFindings(problems: readonly EngineProblem[]): Finding[] {
  return problems.map(({ severity, message }) => (severity === "error" ? problem : warning)("engine", message, ""));
}

/** Whether the release can be installed and run on this server. */
export function checkRelease(spec: ClusterSpec, offer: Offer, { facts }: Server): Finding[] {
  const { release, architecture, unpackedBytes } = offer;
  const { release: installed, machine, directories } = facts;
  const findings = spec.engine === "apache" ? engineFindings(javaProblems(facts.java)) : [];
  if (isSameRelease(installed, release)) return findings;
  const build = `Build a tarball for it with "npm run dist -- --node ARCHIVE" in a checkout, and name that under tarball in ${spec.file}.`;
  if (architecture !== undefined && (MACHINES[machine] === undefined || !facts.hasGlibc))
    findings.push(
      problem(
        "architecture",
        `Odradek needs Linux with glibc on x64 or arm64, and this is ${machine}${facts.hasGlibc ? "" : " without glibc"}.`,
        "Use another server.",
      ),
    );
  else if (architecture !== undefined && MACHINES[machine] !== architecture)
    findings.push(
      problem("architecture", `the server is ${MACHINES[machine]}, and the tarball is for ${architecture}.`, build),
    );
  const free = directories.find(({ path }) => path === spec.paths.install)?.space?.freeBytes ?? Infinity;
  if (free < 2 * unpackedBytes && facts.staged !== release.fingerprint)
    findings.push(
      problem(
        "disk-space",
        `the disk of ${spec.paths.install} has ${sizeText(free)} free, and installing needs ${sizeText(2 * unpackedBytes)}.`,
        "Free some space.",
      ),
    );
  const isDowngrade =
    installed?.engine === release.engine &&
    release.version.localeCompare(installed.version, "en", { numeric: true }) < 0;
  if (isDowngrade)
    findings.push(
      (spec.tarball === undefined ? problem : warning)(
        "downgrade",
        `it has ${releaseText(installed)}, and would go back to ${release.version}, which may not read its data.`,
        `Use a newer package. To go back on purpose, name the older tarball in ${spec.file}.`,
      ),
    );
  if (spec.engine === "apache" && installed?.engine === "odradek")
    findings.push(...engineFindings(logDirectoryProblems(directories.flatMap(({ unsettled }) => unsettled))));
  return findings;
}
