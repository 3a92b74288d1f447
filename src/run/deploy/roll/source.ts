import { problem, type Finding } from "../../../admin/finding.ts";
import { must } from "../../../lib/assert.ts";
import { OperationalError } from "../../../lib/error.ts";
import { architectureOfMachine, type Architecture } from "../bare-server.ts";
import { isMemberOnly } from "../cluster-file/brokers.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { inspectTarball } from "../engine/inspect-tarball.ts";
import { tarballProblems } from "../engine/problems.ts";
import { engineFindings, type Offer } from "../preflight/release.ts";
import { fetchPackages, registryAdvice, type FetchOptions } from "../downloads/fetch.ts";
import type { Place } from "../remote/fleet.ts";
import { runningRuntime } from "../runtime.ts";
import { withScratch } from "../scratch.ts";
import type { Survey } from "../survey/facts.ts";
import { writeTarball } from "../tarball.ts";
import { chooseRuntime, codeOf, type Supply } from "./own-package.ts";
import { checkOwnRelease, withOwnReleases, type Companion } from "./own-release.ts";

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
  /** The running package, for registries beside Apache's brokers. */
  readonly registry?: Source | undefined;
  /** The same for the backup timer. */
  readonly backup?: Source | undefined;
}

/** Without `downloads`, the result is only good for checks. */
export async function sourceOf(
  spec: ClusterSpec,
  packageRoot: string,
  survey: Survey,
  downloads: FetchOptions | undefined,
): Promise<Source> {
  if (spec.tarball === undefined) return ownPackage(packageRoot, survey, downloads);
  const source = await namedTarball(spec, spec.tarball);
  if (spec.engine !== "apache") return source;

  const sourceFor = async (companion: Companion): Promise<Source | undefined> => {
    if (companion.servers.length === 0) return undefined;
    const servers = withOwnReleases(codeOf(packageRoot), companion);
    const own = await ownPackage(packageRoot, { ...survey, servers }, downloads);
    return { ...own, findings: checkOwnRelease(companion, spec, own, servers) };
  };
  const registry = await sourceFor({
    name: "the schema registry",
    servers:
      spec.ports.registry === undefined ? [] : survey.servers.filter(({ place }) => !isMemberOnly(spec, place.id)),
    releasesOn: (facts) => facts.registryReleases,
  });
  const backup = await sourceFor({
    name: "the backups",
    servers: survey.servers.filter(({ place }) => place.id === spec.backup?.hostId),
    releasesOn: (facts) => facts.backupTimer?.releases,
  });
  const findings = [source, registry, backup].flatMap((one) => one?.findings ?? []);
  return { ...source, findings, registry, backup };
}

async function namedTarball(spec: ClusterSpec, path: string): Promise<Source> {
  try {
    const tarball = await inspectTarball(path);
    const { engine, version, build, runtime, sha256: fingerprint, architecture, unpackedBytes } = tarball;
    const offer = { release: { engine, version, build, runtime, fingerprint }, architecture, unpackedBytes };
    return {
      offer: engine === spec.engine ? offer : undefined,
      findings: engineFindings(tarballProblems(spec, tarball)),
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

async function ownPackage(packageRoot: string, survey: Survey, downloads: FetchOptions | undefined): Promise<Source> {
  const supply: Supply | undefined = downloads && {
    fetch: (pins) => fetchPackages(pins, downloads),
    advice: (pins) => registryAdvice(pins, downloads),
    running: runningRuntime,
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
