import fs from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { runningCluster } from "../../../run/local-cluster/cluster-lock.ts";
import { absolutePath } from "../../../host/real/system.ts";
import { errorCode, OperationalError } from "../../../lib/error.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import { holdsCluster } from "../../../run/local-cluster/cluster-directory.ts";
import { otherClusterLines } from "../../../run/local-cluster/nearby.ts";
import { joined } from "../../../lib/text/printable.ts";

/** Tells `odradek fault --dir` where the console of `odradek up --faults` listens. */
const NAME = "odradek.faults.json";

export interface FaultAddress {
  readonly url: string;
  readonly tokenFile?: string | undefined;
}

export function publishFaultAddress(directory: string, { url, tokenFile }: FaultAddress): void {
  fs.writeFileSync(join(directory, NAME), JSON.stringify({ url, tokenFile, pid: process.pid }));
}

export function removeFaultAddress(directory: string): void {
  fs.rmSync(join(directory, NAME), { force: true });
}

/** Trusts the file only while its writer runs: another cluster's console may have taken the port since. */
export async function faultAddressIn(dir: string): Promise<FaultAddress> {
  const directory = absolutePath(dir);
  const running = await runningCluster(directory);
  if (running === undefined) {
    const first =
      `no cluster is running in ${directory}: ` +
      "give the directory or the console that odradek up --faults printed, with --dir or --console";
    const others = (await holdsCluster(directory)) ? [] : await otherClusterLines();
    throw new OperationalError("ERR_CLUSTER_DIRECTORY", joined([first, ...others], "\n"));
  }
  const published = read(join(directory, NAME));
  if (published !== undefined && published.pid === running.pid) return published;
  throw new OperationalError(
    "ERR_FAULTS_DISABLED",
    running.pid === undefined
      ? `the cluster in ${directory} runs in another container or as another user: give its console with --console`
      : `the cluster in ${directory} is not ready, or runs without faults: start it with odradek up --faults --dir ${shellWord(dir)}`,
  );
}

function read(path: string): (FaultAddress & { readonly pid: number }) | undefined {
  try {
    return JSON.parse(fs.readFileSync(path, "utf8")) as FaultAddress & { readonly pid: number };
  } catch (error) {
    if (errorCode(error) === "ENOENT" || error instanceof SyntaxError) return undefined;
    throw error;
  }
}
