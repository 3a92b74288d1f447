import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { Host } from "../../host/host.ts";
import { expectedAt, type ClusterHome, type ExpectedCluster } from "../../kafka/identity/expected-cluster.ts";
import { LOCK_FILE } from "../../kafka/log/files/names.ts";
import { isOperational } from "../../lib/error.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import { isHeld, mayBeSupervised } from "./cluster-lock.ts";

export interface Home extends ClusterHome {
  /** Undefined for a server's own node, which no supervisor runs. */
  readonly directory?: string | undefined;
}

export function localHome({ directory, logDirs }: { directory: string; logDirs: readonly string[] }): Home {
  return { name: `the cluster in ${directory}`, logDirs, directory };
}

export function expectedIn(host: Pick<Host, "disk" | "timers">, home: Home): ExpectedCluster {
  return expectedAt(host, home, { whyAbsent: () => stoppedNotice(home), lacksMembers: () => lacksMembers(home) });
}

/** What to tell of the responses so far: the first stranger, and why the cluster is absent if none of it has responded. */
export function absenceLines(expected: ExpectedCluster, isAbsent: boolean): string[] {
  const lines = [isAbsent ? expected.whyAbsent() : undefined, expected.strangers[0]?.message];
  return lines.filter((line) => line !== undefined);
}

/** Kafka's scripts can run a member without a supervisor, but it then holds the lock of its dataDir. */
function lacksMembers({ directory }: Home): boolean {
  if (directory === undefined || mayBeSupervised(directory)) return false;
  try {
    const nodes = readdirSync(directory, { withFileTypes: true }).filter((entry) => !entry.isFile());
    return !nodes.some(({ name }) => isHeld(join(directory, name, "zookeeper", LOCK_FILE)));
  } catch (error) {
    if (!isOperational(error)) throw error;
    return false;
  }
}

/** Only for a cluster that has not responded: Kafka's scripts can run its nodes without a supervisor. */
function stoppedNotice({ name, directory }: Home): string | undefined {
  if (directory === undefined || mayBeSupervised(directory)) return undefined;
  return `${name} is stopped: start it with odradek up --dir ${shellWord(directory)}`;
}
