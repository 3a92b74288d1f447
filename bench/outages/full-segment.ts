import { readdirSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { initProducerId } from "../../src/kafka/protocol/messages/init-producer-id.ts";
import { buildBatch, type BatchOptions } from "../../src/kafka/records/build.ts";
import { must } from "../../src/lib/assert.ts";
import { PORTS } from "../../test/support/outages/engines.ts";
import { SERVERS, TOPIC, type Roles, type ThreeServers } from "../../test/support/outages/three-servers.ts";
import { sendToLeader } from "../../test/support/outages/writers.ts";
import { dropDirectoryFromCache } from "../page-cache.ts";

/** Together 950 MB, which nearly fills a segment of the default size. */
const PRODUCERS = 5;
const BATCHES_EACH = 1900;
const VALUE_BYTES = 100_000;

/** Its replicas are the plain server, the other one and the controller, in that order. */
function partitionOf({ plain }: Roles): number {
  return plain - 1;
}

/** Has idempotent producers fill the active segment of one partition, and drops it from the page cache. */
export async function fillSegment(servers: ThreeServers, roles: Roles): Promise<void> {
  const value = Buffer.alloc(VALUE_BYTES, "x");
  const fill = async (): Promise<void> => {
    const { producerId, producerEpoch } = await servers.until("a producer has an id", async () => {
      const request = { transactionalId: null, transactionTimeoutMs: 60_000 };
      const { response } = await servers.client.send("any", initProducerId, () => request);
      return response.errorCode === 0 && response;
    });
    for (let baseSequence = 0; baseSequence < BATCHES_EACH; baseSequence++)
      await write(servers, roles, value, { acks: -1, producerId, producerEpoch, baseSequence });
  };
  await Promise.all(Array.from({ length: PRODUCERS }, fill));
  for (const id of SERVERS) await dropDirectoryFromCache(servers.disk(id).path);
  // The images behind the loop devices are cached too.
  await dropDirectoryFromCache(dirname(servers.disk(1).path));
  await servers.inSync();
}

/** Kills the leader once a follower has records that the next leader lacks, and must therefore truncate. */
export async function killWithFollowerAhead(servers: ThreeServers, roles: Roles): Promise<void> {
  const { controller, plain, other } = roles;
  await servers.network.drop(other, plain, PORTS.broker);
  // A fetch that was already waiting may still get the first record.
  for (let count = 0; count < 2; count++) {
    await write(servers, roles, Buffer.from("uncommitted"), { acks: 1 });
    const bytes = segmentBytes(servers, roles, plain);
    await servers.until("the follower has the record", () =>
      Promise.resolve(segmentBytes(servers, roles, controller) >= bytes),
    );
  }
  if (segmentBytes(servers, roles, other) >= segmentBytes(servers, roles, controller))
    throw new Error("No follower is ahead of the next leader, so none would truncate");
  await servers.broker(plain).kill();
  await servers.network.heal();
}

function segmentBytes(servers: ThreeServers, roles: Roles, id: number): number {
  const { path } = servers.disk(id);
  const name = `${TOPIC}-${partitionOf(roles)}/00000000000000000000.log`;
  const found = readdirSync(path, { recursive: true, encoding: "utf8" }).find((one) => one.endsWith(name));
  return statSync(join(path, must(found, name))).size;
}

async function write(
  servers: ThreeServers,
  roles: Roles,
  value: Buffer,
  { acks, ...options }: BatchOptions & { readonly acks: number },
): Promise<void> {
  servers.signal.throwIfAborted();
  const index = partitionOf(roles);
  const records = [buildBatch([{ key: null, value, timestamp: Date.now() }], options)];
  const topicData = [{ name: TOPIC, partitionData: [{ index, records }] }];
  const request = { transactionalId: null, acks, timeoutMs: 30_000, topicData };
  const { responses } = await sendToLeader(servers, index, request, `filler ${options.producerId}`);
  const code = responses[0]?.partitionResponses[0]?.errorCode;
  if (code !== 0) throw new Error(`Failed to write to ${TOPIC}-${index}: error code ${code}`);
}
