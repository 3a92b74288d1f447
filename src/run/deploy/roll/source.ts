import { problem, type Finding } from "../../../admin/finding.ts";
import { must } from "../../../lib/assert.ts";
import { OperationalError } from "../../../lib/error.ts";
import { architectureOfMachine, type Architecture } from "../../packaging/bare-server.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { COMPANIONS } from "../companions/all.ts";
import type { Companion } from "../companions/companion.ts";
import { inspectTarball } from "../engine/inspect-tarball.ts";
import { tarballProblems } from "../engine/problems.ts";
import { engineFindings, type Offer } from "../preflight/release.ts";
import { fetchPackages, registryAdvice, type FetchOptions } from "../../packaging/downloads/fetch.ts";
import type { Place } from "../remote/fleet.ts";
import { withScratch } from "../../packaging/scratch.ts";
import type { SiteFacts } from "../survey/facts.ts";
import { writeTarball } from "../../packaging/tarball.ts";
import { chooseRuntime, codeOf, type Supply } from "./own-package.ts";
import { checkOwnRelease, withOwnReleases } from "./own-release.ts";

export interface Archive {
  readonly path: string;
  readonly topDirectory: string;
}

/** Where the release comes from: the tarball that the cluster file names, or else the running package. */
export interface Source {
  /** Undefined if a finding is a problem. */
  readonly offer: Offer | undefined;
  readonly findings: readonly Finding[];
  /** Calls `use` once for each architecture among `places`, with its tarball, which is built only now. */
  readonly withArchives: (
    places: readonly Place[],
    use: (archive: Archive, places: readonly Place[]) => Promise<void>,
  ) => Promise<void>;
  /** The running package, for each companion that is to run beside Apache's brokers. */
  readonly companions?: ReadonlyMap<Companion, Source>;
}

/** Undefined if the companion runs the broker's programs. */
export function ownFingerprint(source: Source | undefined, companion: Companion): string | undefined {
  return source?.companions?.get(companion)?.offer?.release.fingerprint;
}

/** Without `downloads`, the result is only good for checks. */
export async function sourceOf(
  spec: ClusterSpec,
  packageRoot: string,
  survey: SiteFacts,
  downloads: FetchOptions | undefined,
): Promise<Source> {
  if (spec.tarball === undefined) return ownPackage(packageRoot, survey, downloads);
  const source = await namedTarball(spec, spec.tarball);
  if (spec.engine !== "apache") return source;

  const companions = new Map<Companion, Source>();
  for (const companion of COMPANIONS) {
    const { ownRelease, hostsIn } = companion;
    const hosts = survey.servers.filter(({ place }) => hostsIn(spec).some(({ id }) => id === place.id));
    if (ownRelease === undefined || hosts.length === 0) continue;
    const servers = withOwnReleases(codeOf(packageRoot), hosts, ownRelease);
    const own = await ownPackage(packageRoot, { ...survey, servers }, downloads);
    companions.set(companion, { ...own, findings: checkOwnRelease(ownRelease, spec, own, servers) });
  }
  const findings = [source, ...companions.values()].flatMap((one) => one.findings);
  return { ...source, findings, companions };
}

async function namedTarball(spec: ClusterSpec, path: string): Promise<Source> {
  try {
    const tarball = await inspectTarball(path);
    const { engine, version, build, runtime, sha256: fingerprint, architecture, unpackedBytes } = tarball;
    const offer = { release: { engine, version, build, runtime, fingerprint }, architecture, unpackedBytes };
    const findings = engineFindings(tarballProblems(spec, tarball));
    return {
      offer: findings.some(({ severity }) => severity === "problem") ? undefined : offer,
      findings,
      withArchives: (places, use) => use(tarball, places),
    };
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    return {
      offer: undefined,
      findings: [problem("tarball", error.message, "")],
      withArchives: () => Promise.reject(error),
    };
  }
}

async function ownPackage(
  packageRoot: string,
  survey: SiteFacts,
  downloads: FetchOptions | undefined,
): Promise<Source> {
  const supply: Supply | undefined = downloads && {
    fetch: (pins) => fetchPackages(pins, downloads),
    advice: (pins) => registryAdvice(pins, downloads),
  };
  const { offer, findings, runtimeFor } = await chooseRuntime(codeOf(packageRoot), survey.servers, supply);
  const architectureAt = ({ address }: Place): Architecture => {
    const visit = [...survey.servers, ...survey.departed].find(({ place }) => place.address === address);
    return must(architectureOfMachine(visit?.facts?.machine ?? ""), "architecture of a server");
  };
  const withArchives: Source["withArchives"] = async (places, use) => {
    for (const architecture of new Set(places.map(architectureAt)))
      await withScratch(async (directory) => {
        const { path, name } = await writeTarball({ packageRoot, runtime: await runtimeFor(architecture), directory });
        const alike = places.filter((place) => architectureAt(place) === architecture);
        await use({ path, topDirectory: name }, alike);
      });
  };
  return { offer, findings, withArchives };
}
