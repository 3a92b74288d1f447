import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CACHE } from "../harness/cache.ts";
import { eventually, freePort, run, ServerProcess, temporaryDirectory } from "../harness/processes.ts";

interface S3Options {
  /** Where it listens. */
  readonly address?: string;
  /** Runs a command in the network namespace that has this address, such as `ip netns exec NAME`. */
  readonly launcher?: readonly string[];
}

const CACHED_WEED = join(CACHE, "seaweedfs/bin/weed");
const KEYS = { accessKey: "test-access-key", secretKey: "test-secret-key" };
/** For whatever runs rclone. Version 1.60 cannot use S3 while this variable is set, and the server has no TLS. */
export const RCLONE_ENVIRONMENT = { AWS_CA_BUNDLE: "" };

/** Starts SeaweedFS. `rcloneConfig` has the remotes `s3:`, with the bucket `backups`, and `vault:`, which encrypts into it. */
export async function startS3({ address = "127.0.0.1", launcher = [] }: S3Options = {}) {
  const directory = temporaryDirectory();
  const port = await freePort();
  const rcloneConfig = await configFor(`http://${address}:${port}`);
  const configFile = join(directory.path, "rclone.conf");
  writeFileSync(configFile, rcloneConfig);
  const identities = [{ name: "test", credentials: [KEYS], actions: ["Admin", "Read", "Write", "List"] }];
  writeFileSync(join(directory.path, "s3.json"), JSON.stringify({ identities }));

  const flags = [
    ...`-dir=. -ip=${address} -master.telemetry=false -master.peers=none -master.volumeSizeLimitMB=1024`.split(" "),
    ..."-volume.max=100 -volume.minFreeSpace=10MiB -filer.localSocket=filer.sock -s3.localSocket=s3.sock".split(" "),
    ...`-s3 -s3.config=s3.json -s3.port=${port} -s3.port.grpc=${await freePort()} -s3.port.iceberg=0`.split(" "),
  ];
  for (const part of ["master", "volume", "filer"])
    flags.push(`-${part}.port=${await freePort()}`, `-${part}.port.grpc=${await freePort()}`);
  const weed = existsSync(CACHED_WEED) ? CACHED_WEED : "weed";
  const server = new ServerProcess("env", [...launcher, weed, "server", ...flags], { cwd: directory.path });
  const stop = async (): Promise<void> => {
    await server.stop("SIGKILL");
    directory.remove();
  };
  const rclone = (...args: readonly string[]) =>
    run("env", [...launcher, "rclone", `--config=${configFile}`, ...args], { env: RCLONE_ENVIRONMENT });
  try {
    await eventually("the S3 server stores a file", async () => {
      if (!server.running) throw new Error(`SeaweedFS has ended:\n${server.output}`);
      if (!server.output.includes("Start Seaweed S3 API Server")) return false;
      return (await rclone("copyto", join(directory.path, "s3.json"), "s3:backups/ready")).code === 0;
    });
  } catch (error) {
    await stop();
    throw error;
  }
  return { rcloneConfig, configFile, secretKey: KEYS.secretKey, rclone, stop };
}

async function configFor(endpoint: string): Promise<string> {
  const { stdout: password } = await run("rclone", ["obscure", "test-password"]);
  return `[s3]
type = s3
provider = SeaweedFS
env_auth = false
endpoint = ${endpoint}
access_key_id = ${KEYS.accessKey}
secret_access_key = ${KEYS.secretKey}

[vault]
type = crypt
remote = s3:backups/vault
password = ${password.trim()}
`;
}
