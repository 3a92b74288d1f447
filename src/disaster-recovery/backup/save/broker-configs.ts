import { errorCode } from "../../../lib/error.ts";
import { describeBroker, valuesFrom } from "../cluster-reads.ts";
import type { Manifest } from "../format/manifest.ts";
import type { Configs } from "../topic-configs.ts";
import type { Transfer } from "../transfer.ts";
import { readApart, refusalText } from "./attempts.ts";

/** The broker configs that were set while the cluster ran, and so are in no file. */

interface DynamicConfigs {
  readonly defaults: Configs | Error;
  /** By broker ID. Lacks the brokers that did not respond. */
  readonly own: ReadonlyMap<string, Configs>;
  /** Unlike the others, this comes from the brokers' files. Undefined if no broker has described its configs. */
  readonly cleanerDisabled: boolean | undefined;
}

/** They last only as long as a reassignment or a move. */
const THROTTLES = /\.replication\.throttled\.rate$|^replica\.alter\.log\.dirs\./;

export async function readDynamicConfigs(transfer: Transfer, brokers: readonly number[]): Promise<DynamicConfigs> {
  let cleanerDisabled: boolean | undefined;
  const read = (name: string): Promise<Configs | Error> =>
    readApart(transfer, async (admin) => {
      const lasting = (await describeBroker(admin, name)).filter((entry) => !THROTTLES.test(entry.name));
      if (name !== "") cleanerDisabled ||= valuesFrom(lasting)["log.cleaner.enable"]?.toLowerCase() === "false";
      return valuesFrom(lasting, name === "" ? "DYNAMIC_DEFAULT_BROKER_CONFIG" : "DYNAMIC_BROKER_CONFIG");
    });
  const own = new Map<string, Configs>();
  const readOwn = async (id: string): Promise<void> => {
    const configs = await read(id);
    if (!(configs instanceof Error)) own.set(id, configs);
  };
  const [defaults] = await Promise.all([read(""), ...brokers.map(String).map(readOwn)]);
  return { defaults, own, cleanerDisabled };
}

/** Brokers describe these from their caches, so `reachesZooKeeper` says whether they are up to date. */
export function updateDynamicConfigs(
  transfer: Transfer,
  manifest: Manifest,
  { defaults, own, cleanerDisabled }: DynamicConfigs,
  reachesZooKeeper: boolean,
): void {
  const byBroker = new Map([...Object.entries(manifest.brokerConfigs ?? {}), ...own]);
  manifest.brokerConfigs = Object.fromEntries([...byBroker].filter(([, configs]) => Object.keys(configs).length > 0));
  if (cleanerDisabled !== undefined) manifest.cleanerDisabled = cleanerDisabled || undefined;
  if (defaults instanceof Error) {
    const line = `The cluster's defaults were not copied: ${refusalText(defaults) ?? defaults.message}.`;
    // The topics' copies have the defaults that decide which records they keep.
    if (errorCode(defaults) === "CLUSTER_AUTHORIZATION_FAILED") transfer.warn(line);
    else transfer.problems.push(line);
  } else if (reachesZooKeeper) manifest.clusterDefaults = { configs: defaults, readMs: manifest.startedMs };
  else manifest.clusterDefaults ??= { configs: defaults, readMs: 0 };
}
