import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { sizeText } from "../../../lib/text/wording.ts";
import { architectureOfMachine, isOlder, type Architecture } from "../../packaging/bare-server.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { leftBehind } from "../engine/left-behind.ts";
import type { EngineProblem } from "../engine/problem.ts";
import { javaProblems, logDirectoryProblems } from "../engine/problems.ts";
import { releaseText } from "../plan/describe.ts";
import { isSameRelease } from "../plan/planned-server.ts";
import { NODE_LIBRARIES, NODE_VERSION } from "../../packaging/downloads/pins.ts";
import type { Release, ServerFacts } from "../survey/facts.ts";
import type { Server } from "./servers.ts";

/** What is known of the tarball before it is built or uploaded. */
export interface Offer {
  readonly release: Release;
  /** Undefined if it runs on any, and "both" if each server gets the pinned Node.js for its own. */
  readonly architecture: Architecture | "both" | undefined;
  readonly unpackedBytes: number;
}

/** Their messages already say what to do. */
export function engineFindings(problems: readonly EngineProblem[]): Finding[] {
  return problems.map(({ severity, message }) => (severity === "error" ? problem : warning)("engine", message, ""));
}

/** Whether the release can be installed and run on this server. */
export function checkRelease(spec: ClusterSpec, offer: Offer, { node, facts }: Server): Finding[] {
  const { release, architecture, unpackedBytes } = offer;
  const { release: installed, machine, directories } = facts;
  const findings = spec.engine === "apache" ? engineFindings(javaProblems(facts.java, release.version)) : [];
  if (isSameRelease(installed, release)) return findings;
  const own = architectureOfMachine(machine);
  if (architecture !== undefined && (own === undefined || !facts.hasGlibc))
    findings.push(
      problem(
        "architecture",
        `Odradek needs Linux with glibc on x64 or arm64, and this is ${machine}${facts.hasGlibc ? "" : " without glibc"}.`,
        "Use another server.",
      ),
    );
  else if (architecture === "both") pushAll(findings, checkLibraries(facts));
  else if (architecture !== undefined && own !== architecture)
    findings.push(
      problem(
        "architecture",
        `the server is ${own}, and the tarball is for ${architecture}.`,
        `Remove tarball from ${spec.file}, so that each server gets its own, or build one with "npm run dist -- --arch ${own}".`,
      ),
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
  if (installed?.engine === release.engine && isOlder(release.version, installed.version))
    findings.push(
      (spec.tarball === undefined ? problem : warning)(
        "downgrade",
        `it has ${releaseText(installed)}, and would go back to ${release.version}, which may not read its data.`,
        "Use a newer package. To go back, restore a backup into a new cluster: see docs/operate/upgrading.md.",
      ),
    );
  else if (
    installed?.runtime !== undefined &&
    release.runtime !== undefined &&
    isOlder(release.runtime, installed.runtime)
  )
    findings.push(
      warning(
        "runtime-downgrade",
        `it has Node.js ${installed.runtime}, and would go back to ${release.runtime}.`,
        `To keep it, build a tarball with "npm run dist -- --node ARCHIVE", and name that under tarball in ${spec.file}.`,
      ),
    );
  if (spec.engine === "apache" && installed?.engine === "odradek")
    pushAll(findings, engineFindings(logDirectoryProblems(directories.flatMap(({ unsettled }) => unsettled))));
  if (spec.engine === "odradek" && installed?.engine === "apache")
    pushAll(findings, engineFindings(leftBehind(spec, node, facts)));
  return findings;
}

/** Another Node.js would not help: the units and deploy's scripts also need a newer system than CentOS 7. */
export const NEWER_SERVERS =
  "Use servers with at least Debian 10, Ubuntu 20.04 or RHEL 8. Do not upgrade glibc alone, which can break the server.";

function checkLibraries({ libraries }: ServerFacts): Finding[] {
  const { glibc, glibcxx } = libraries ?? {};
  const needs = `Node.js ${NODE_VERSION} needs`;
  const upgrade = `${NEWER_SERVERS} To bring a cluster along, follow "Copying to a new cluster" in docs/operate/migration.md.`;
  if (glibc !== undefined && isOlder(glibc, NODE_LIBRARIES.glibc))
    return [problem("libraries", `it has glibc ${glibc}, and ${needs} ${NODE_LIBRARIES.glibc}.`, upgrade)];
  if (glibcxx === "")
    return [problem("libraries", `${needs} libstdc++.so.6.`, "Install the package libstdc++6, or libstdc++ on RHEL.")];
  if (glibcxx !== undefined && isOlder(glibcxx, NODE_LIBRARIES.glibcxx))
    return [
      problem("libraries", `its libstdc++ has GLIBCXX_${glibcxx}, and ${needs} ${NODE_LIBRARIES.glibcxx}.`, upgrade),
    ];
  return [];
}
