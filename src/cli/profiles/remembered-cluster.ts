import type { Disk } from "../../host/disk.ts";
import { ExpectedCluster } from "../../kafka/identity/expected-cluster.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { readClusterId, saveClusterId, type Profile } from "./store.ts";

/** A profile remembers the first cluster that responds, and refuses any other, because an address can pass to another. */
export async function rememberedCluster(disk: Disk, profile: Profile): Promise<ExpectedCluster> {
  let known = await readClusterId(disk, profile);
  return new ExpectedCluster({
    name: `the cluster of profile ${profile.name}`,
    advice: `If the new cluster replaces it, run: odradek profile accept ${profile.name}`,
    storedIds: () => Promise.resolve(known === undefined ? [] : [known]),
    async onFirstResponse(clusterId) {
      if (known !== undefined) return;
      known = clusterId;
      // Profiles that are mounted read-only must still work.
      await saveClusterId(disk, profile, clusterId).catch(ignoreOperational);
    },
  });
}
