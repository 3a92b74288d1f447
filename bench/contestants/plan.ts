import { must } from "../../src/lib/assert.ts";
import { apacheKafkaClassPath } from "../../test/support/apache-kafka.ts";
import { versions, type Settings, type Topology } from "../settings.ts";
import type { Contestant, ContestantName } from "./contestant.ts";
import { planApache, planKraft, planOdradek } from "./deployment.ts";

let otherCheckout: string | undefined;
let ownSettings: Settings = {};

export function setOtherCheckout(directory: string): void {
  otherCheckout = directory;
}

/** `lines` are KEY=VALUE, for this checkout's brokers only. */
export function setOwnSettings(lines: readonly string[]): void {
  ownSettings = Object.fromEntries(
    lines.map((line) => [line.slice(0, line.indexOf("=")), line.slice(line.indexOf("=") + 1)]),
  );
}

/** Plans a new cluster. Throws if this machine cannot run it. */
export async function plan(name: ContestantName, topology: Topology): Promise<Contestant> {
  if (name === "odradek") return planOdradek(topology, { settings: () => ownSettings });
  if (name === "open") return planOdradek("three", { name });
  if (name === "other") return planOdradek(topology, { name, checkout: must(otherCheckout, "--against") });
  const version = versions[name];
  const classPath = await apacheKafkaClassPath(version);
  if (classPath === undefined)
    throw new Error(
      `Apache Kafka ${version} is not available: run apt-get install -y default-jre-headless maven, and check access to Maven Central`,
    );
  return name === "apache" ? planApache(topology, classPath) : planKraft(topology, classPath);
}
