import type { Disk } from "../../../host/disk.ts";
import { ignoreOperational, isOperational, OperationalError, toError } from "../../../lib/error.ts";
import { VERSION_DIRECTORY } from "../../../zookeeper/store/file-names.ts";

const PARENT = "/var/lib/odradek";

/**
 * The data directories in the shipped config files. `earlier` is the one in the files of releases up to 0.11.0, and of
 * Apache Kafka. `mark` exists once a server has used a directory.
 */
export const SHIPPED_DIRECTORIES = [
  { key: "log.dirs", path: `${PARENT}/kafka`, earlier: "/tmp/kafka-logs", mark: "meta.properties" },
  { key: "dataDir", path: `${PARENT}/zookeeper`, earlier: "/tmp/zookeeper", mark: VERSION_DIRECTORY },
] as const;

/** Says what to do if a server would start empty in `directory` because an upgrade has replaced its config file. */
export async function dataLeftBehind(
  disk: { stat(path: string): Promise<unknown> },
  directory: string,
): Promise<string | undefined> {
  const shipped = SHIPPED_DIRECTORIES.find(({ path }) => path === directory);
  if (shipped === undefined) return undefined;
  const { key, path, earlier, mark } = shipped;
  const isUsed = async (one: string): Promise<boolean> =>
    (await disk.stat(`${one}/${mark}`).catch(ignoreOperational)) !== undefined;
  if ((await isUsed(path)) || !(await isUsed(earlier))) return undefined;
  return (
    `${key} is ${path}, which has no data, but ${earlier} has. ` +
    `To keep that data, stop its server and run "mkdir -p ${PARENT} && mv -T ${earlier} ${path}", or set ` +
    `${key}=${earlier}. To start empty, rename ${earlier}`
  );
}

/** Throws ERR_CONFIG if a server can't start in a shipped directory, or would leave its data behind. */
export async function prepareShippedDirectory(disk: Disk, directory: string): Promise<void> {
  const shipped = SHIPPED_DIRECTORIES.find(({ path }) => path === directory);
  if (shipped === undefined) return;
  const left = await dataLeftBehind(disk, directory);
  if (left !== undefined) throw new OperationalError("ERR_CONFIG", left);
  await disk.makeDirectory(PARENT).catch((error: unknown) => {
    if (!isOperational(error)) throw error;
    throw new OperationalError(
      "ERR_CONFIG",
      `${shipped.key} is ${directory}, which can't be created (${toError(error).message}). Run ` +
        `"sudo install -d -o $USER ${PARENT}", or set ${shipped.key} to a directory of your own`,
    );
  });
}
