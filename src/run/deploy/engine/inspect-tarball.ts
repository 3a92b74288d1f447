import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { entries, type ReadEntry } from "tar";
import { BUILD_FILE, buildIn } from "../../../lib/build.ts";
import { errorCode, plainMessage, toError } from "../../../lib/error.ts";
import { architectureOf, nodeVersionIn, tarballError, type Architecture } from "../../packaging/bare-server.ts";
import type { Engine } from "../cluster-file/spec.ts";
import { BRIDGE_TARBALL, hasZooKeeper } from "../kraft/versions.ts";

/** Apache's largest release with ZooKeeper has about 120 MB. */
const BYTES_MAX = 1024 ** 3;
const HEAD_BYTES = 64 * 1024;

export interface TarballFacts {
  readonly path: string;
  readonly engine: Engine;
  readonly version: string;
  readonly build: string | undefined;
  /** The version of its Node.js. */
  readonly runtime?: string | undefined;
  /** Undefined for Apache's, which runs on any. */
  readonly architecture: Architecture | undefined;
  /** The one directory that holds everything. */
  readonly topDirectory: string;
  /** The names in that directory. */
  readonly topEntries: readonly string[];
  readonly bytes: number;
  readonly unpackedBytes: number;
  readonly sha256: string;
}

interface Contents {
  readonly paths: string[];
  /** The beginning of package.json, of the BUILD_FILE and of the runtime. */
  readonly heads: Map<string, Buffer>;
  readonly unpackedBytes: number;
  readonly bytes: number;
  readonly sha256: string;
}

/** Reads a tarball of either engine to its end. Throws ERR_TARBALL if it is damaged, or not one that can be deployed. */
export async function inspectTarball(path: string): Promise<TarballFacts> {
  const { paths, heads, ...sizes } = await readContents(path).catch((thrown: unknown) => {
    const code = errorCode(thrown);
    if (code === "ERR_TARBALL") throw thrown;
    if (code === "ENOENT") throw tarballError(`${path} does not exist: correct the tarball's path`, thrown);
    if (code !== undefined && /^E[A-Z]+$/.test(code))
      throw tarballError(`${path} can't be read: ${plainMessage(toError(thrown))}`, thrown);
    throw tarballError(`${path} is not a complete .tgz file (${toError(thrown).message}): download it again`, thrown);
  });
  const topDirectory = paths[0]?.split("/")[0] ?? "";
  const inside = paths.filter((each) => each !== topDirectory).map((each) => each.slice(topDirectory.length + 1));
  const common = {
    path,
    topDirectory,
    topEntries: [...new Set(inside.map((each) => each.replace(/\/.*/s, "")))],
    ...sizes,
  };
  const runtime = heads.get(`${topDirectory}/runtime/bin/node`);
  const ownVersion = /"version":\s*"([\w.+-]+)"/.exec(heads.get(`${topDirectory}/package.json`)?.toString() ?? "")?.[1];
  const apacheVersion = inside.map((each) => /^libs\/kafka_2\.\d+-(\d+\.\d+\.\d+)\.jar$/.exec(each)?.[1]).find(Boolean);

  if (apacheVersion !== undefined && !/^2\.[78]\.|^[34]\./.test(apacheVersion))
    throw tarballError(
      `${path} is Apache Kafka ${apacheVersion}, and only 2.7 to 4.x can be deployed: use ${BRIDGE_TARBALL}`,
    );
  const second =
    apacheVersion === undefined || hasZooKeeper(apacheVersion) ? "zookeeper-server-start" : "kafka-storage";
  if (
    paths.every((each) => `${each}/`.startsWith(`${topDirectory}/`)) &&
    ["kafka-server-start", second].every((each) => inside.includes(`bin/${each}.sh`))
  ) {
    if (apacheVersion !== undefined)
      return { ...common, engine: "apache", version: apacheVersion, build: undefined, architecture: undefined };
    const build = buildIn(heads.get(`${topDirectory}/${BUILD_FILE}`)?.toString());
    const architecture = runtime === undefined ? undefined : architectureOf(runtime);
    const licenses = inside.flatMap((each) => /^licenses\/(.+)/.exec(each)?.[1] ?? []);
    if (architecture !== undefined && ownVersion !== undefined)
      return {
        ...common,
        engine: "odradek",
        version: ownVersion,
        build,
        runtime: nodeVersionIn(licenses),
        architecture,
      };
  }
  throw tarballError(
    `${path} is not a server tarball: give the file that npm run dist writes, or Apache Kafka's binary download, ` +
      `such as ${BRIDGE_TARBALL} (not the source download, or the file that npm pack writes)`,
  );
}

async function readContents(path: string): Promise<Contents> {
  const paths: string[] = [];
  const heads = new Map<string, Buffer>();
  let unpackedBytes = 0;
  for await (const entry of entries(createReadStream(path), { strict: true })) {
    const name = entry.path.replace(/^\.\/|\/$/g, "");
    // It is unpacked as root.
    if ([name, entry.linkpath ?? ""].some((each) => each.startsWith("/") || each.split("/").includes("..")))
      throw tarballError(`${path} has an entry that points outside its directory (${name}): download it again`);
    if (name !== "" && name !== ".") paths.push(name);
    unpackedBytes += entry.size;
    if (unpackedBytes > BYTES_MAX) throw tarballError(`${path} unpacks to more than the limit of 1 GiB`);
    const isWanted = ["package.json", BUILD_FILE, "runtime/bin/node"].includes(name.replace(/^[^/]+\//, ""));
    if (isWanted) heads.set(name, await headOf(entry));
  }
  await verifyGzip(path);
  return { paths, heads, unpackedBytes, ...(await digestOf(path)) };
}

async function headOf(entry: ReadEntry): Promise<Buffer> {
  let head = Buffer.alloc(0);
  for await (const chunk of entry.body) if (head.length < HEAD_BYTES) head = Buffer.concat([head, chunk]);
  return head;
}

/** The reader of entries stops after the last one, and may not reach gzip's checksum. */
function verifyGzip(path: string): Promise<void> {
  return pipeline(createReadStream(path), createGunzip(), new Writable({ write: (_chunk, _encoding, done) => done() }));
}

/** A pass of its own, because the reader of entries may stop before the file's end. */
async function digestOf(path: string): Promise<Pick<Contents, "bytes" | "sha256">> {
  const input = createReadStream(path);
  const hash = createHash("sha256");
  await pipeline(input, hash);
  return { bytes: input.bytesRead, sha256: hash.digest("hex") };
}
