import { writeTarball } from "../../../src/run/packaging/tarball.ts";
import { artifact, buildIdentity } from "../harness/artifacts.ts";
import { packageRoot } from "../harness/package-root.ts";
import { cachedRuntime } from "./pinned-runtime.ts";

/** The path of this build's server tarball, with the pinned Node.js. */
export function serverTarball(): Promise<string> {
  return artifact({ name: "tarball", extension: ".tgz", otherInputs: buildIdentity() }, async (directory) =>
    writeTarball({ packageRoot, runtime: await cachedRuntime(), directory }),
  );
}
