import { ClusterAdmin, outcomeText } from "../../src/kafka/client/admin/cluster-admin.ts";
import type { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { must } from "../../src/lib/assert.ts";
import { ServerNetwork } from "../../test/nemesis/server-network.ts";
import { ownClient } from "../../test/support/clusters/own-client.ts";
import { Site } from "../../test/support/clusters/site.ts";

const ROUND_TRIP_MS = 40;
const REQUEST_MS_MAX = 60_000;
const [SOURCE, STANDBY] = [1, 2];

export interface Side {
  readonly site: Site;
  /** It reaches the site without a delay. */
  readonly client: KafkaClient;
}

export interface TwoSites {
  readonly source: Side;
  readonly standby: Side;
  /** From then on, the source is silent. */
  readonly loseSource: () => Promise<void>;
}

export async function withTwoSites<T>(work: (sites: TwoSites) => Promise<T>): Promise<T> {
  const network = await ServerNetwork.create(2);
  const sides: Side[] = [];
  const start = async (server: number): Promise<Side> => {
    const site = await Site.start(["--host", must(network.addresses[server - 1], "the address")], network.on(server));
    const side = { site, client: ownClient(site.bootstrap, "bench", REQUEST_MS_MAX) };
    sides.push(side);
    return side;
  };
  try {
    // Before any connection opens: BBR would pace it by the short round trip that it first measured.
    for (const server of [SOURCE, STANDBY]) await network.delay(server, ROUND_TRIP_MS / 2);
    const [source, standby] = [await start(SOURCE), await start(STANDBY)];
    return await work({ source, standby, loseSource: () => network.isolate(SOURCE) });
  } finally {
    await Promise.all(sides.flatMap(({ site, client }) => [client.close(), site.remove()]));
    await network.heal();
    await network.remove();
  }
}

export async function createTopic({ client }: Side, name: string, partitions: number): Promise<void> {
  const outcome = await new ClusterAdmin(client).createTopic({ name, partitions, replicationFactor: 1 });
  if (outcome.code !== ErrorCode.NONE) throw new Error(`Failed to create topic ${name}: ${outcomeText(outcome)}`);
}

/** The end of a partition that is missing or unavailable is -1. */
export async function endsOf({ client }: Side, topic: string, partitions: number): Promise<number[]> {
  const all = Array.from({ length: partitions }, (_, partition) => ({ topic, partition }));
  const ends = await new ClusterAdmin(client).offsets(all, "latest", { retryTimeoutMs: 0 });
  return ends.map(({ code, offset }) => (code === ErrorCode.NONE ? offset : -1));
}
