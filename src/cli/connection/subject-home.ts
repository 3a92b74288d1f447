import type { ClusterTarget } from "../../admin/health/target.ts";
import { expectedIn, localHome, type Home } from "../../run/local-cluster/home.ts";
import { USER_FILE_BYTES_MAX } from "../../host/disk.ts";
import type { Host } from "../../host/host.ts";
import { within } from "../../host/wait.ts";
import { logDirsIn } from "../../kafka/config/stored-settings.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { decodeProperties } from "../../lib/java/properties.ts";
import { someOf } from "../../lib/text/wording.ts";
import { localNodeFiles, type NodeFiles } from "../../run/node/installed/files.ts";
import { overriddenLogDirs } from "./overridden-log-dirs.ts";

/** The arguments of a process that waits for a disk may not be readable. */
const PROCESS_SEARCH_MS_MAX = 1000;

/** Where a command's addresses come from. */
export type Subject =
  | { readonly kind: "local"; readonly directory: string }
  | { readonly kind: "node"; readonly files: NodeFiles }
  | { readonly kind: "remote"; readonly target: ClusterTarget };

/** Undefined if the user has given the addresses, or if they come from a member's file alone. */
export async function homeOf(subject: Subject, host: Host): Promise<Home | undefined> {
  if (subject.kind === "remote") return undefined;
  if (subject.kind === "local") {
    const { directory } = subject;
    const nodes = await localNodeFiles(directory);
    const logDirs = await Promise.all(nodes.map(({ server }) => logDirsOf(server, host)));
    return localHome({ directory, logDirs: logDirs.flat() });
  }
  const { server } = subject.files;
  if (server === undefined) return undefined;
  const inFile = await logDirsOf(server, host);
  const overridden = (await within(host.timers, PROCESS_SEARCH_MS_MAX, overriddenLogDirs(server))) ?? [];
  const logDirs = [...overridden, ...inFile];
  const advice =
    `That id is from meta.properties in ${someOf(logDirs)}. ` +
    "If the broker runs with other log.dirs, put those into the file, or name it with --bootstrap";
  return { name: `the broker of ${server}`, logDirs, advice };
}

/** Makes the target's connections refuse any other cluster than the subject's. */
export async function guarded<T extends ClusterTarget>(target: T, subject: Subject, host: Host): Promise<T> {
  const home = await homeOf(subject, host);
  return home === undefined ? target : expectedIn(host, home).guard(target, target.zookeeper?.chroot);
}

/** Reads only this setting, because the file may be Apache's, or have mistakes. */
async function logDirsOf(file: string | undefined, { disk }: Host): Promise<string[]> {
  if (file === undefined) return [];
  const reading = disk.readFile(file, USER_FILE_BYTES_MAX).then((bytes) => logDirsIn(decodeProperties(bytes, file)));
  return (await reading.catch(ignoreOperational)) ?? [];
}
