import { apacheKafkaClassPath } from "../../test/support/apache/apache-kafka.ts";
import { versions, type Settings, type Topology } from "../settings.ts";
import type { Contestant, ContestantName } from "./contestant.ts";
import { planApache, planKraft, planOdradek, type ClusterOptions, type OdradekOptions } from "./deployment.ts";

type OwnSide = Exclude<ContestantName, "apache" | "kraft">;

const configured: Partial<Record<OwnSide, OdradekOptions>> = {};

/** Applies to the side's clusters that are planned afterwards. */
export function configure(name: OwnSide, options: OdradekOptions): void {
  configured[name] = options;
}

export function isSetting(line: string): boolean {
  return /^[\w.]+=.*$/.test(line);
}

/** `lines` are KEY=VALUE. */
export function settingsOf(lines: readonly string[]): () => Settings {
  return () =>
    Object.fromEntries(lines.map((line) => [line.slice(0, line.indexOf("=")), line.slice(line.indexOf("=") + 1)]));
}

/** Plans a new cluster. Throws if this machine cannot run it. */
export async function plan(name: ContestantName, topology: Topology, more: ClusterOptions = {}): Promise<Contestant> {
  if (name !== "apache" && name !== "kraft") {
    const own = configured[name];
    const settings = (index: number): Settings => ({ ...more.settings?.(index), ...own?.settings?.(index) });
    return planOdradek(name === "open" ? "three" : topology, { name, ...own, ...more, settings });
  }
  const version = versions[name];
  const classPath = await apacheKafkaClassPath(version);
  if (classPath === undefined)
    throw new Error(
      `Apache Kafka ${version} is not available: install Java 25 and Maven 3.10, and check access to Maven Central`,
    );
  return name === "apache" ? planApache(topology, classPath, more) : planKraft(topology, classPath, more);
}
