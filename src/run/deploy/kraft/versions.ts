/** The versions on the way from Odradek to Kafka 4. */

/** The protocol that both engines speak. */
export const SHARED_PROTOCOL = "2.7";
/** The last line of releases that has ZooKeeper, and the one that migrates. */
export const BRIDGE = "3.9";
export const BRIDGE_TARBALL = "kafka_2.13-3.9.2.tgz";
export const NEWEST_TARBALL = "kafka_2.13-4.4.0.tgz";
export const TESTED_LINES: readonly string[] = [SHARED_PROTOCOL, "2.8", BRIDGE, "4.4"];

/** The highest level of metadata.version in each line. Source: MetadataVersion.java of Kafka 4.4.0. */
const LEVELS = { "3.9": 21, "4.0": 25, "4.1": 27, "4.2": 29, "4.3": 30, "4.4": 33 } as const;
export type MetadataVersion = keyof typeof LEVELS;
export const METADATA_VERSIONS = Object.keys(LEVELS) as MetadataVersion[];

export function levelOf(version: MetadataVersion): number {
  return LEVELS[version];
}

/** The first line that can read metadata of this level. Undefined for a level of a later release. */
export function versionOfLevel(level: number): MetadataVersion | undefined {
  return METADATA_VERSIONS.find((version) => LEVELS[version] >= level);
}

/** "3.9" for "3.9.2" and for "3.9-IV0". */
export function lineOf(version: string): string {
  return /^\d+\.\d+/.exec(version.trim())?.[0] ?? version;
}

export function compareLines(a: string, b: string): number {
  return lineOf(a).localeCompare(lineOf(b), "en", { numeric: true });
}

export function isOlderLine(a: string, b: string): boolean {
  return compareLines(a, b) < 0;
}

export function hasZooKeeper(version: string): boolean {
  return isOlderLine(version, "4.0");
}
