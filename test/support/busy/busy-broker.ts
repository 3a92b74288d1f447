import { ClusterAdmin, outcomeText } from "../../../src/kafka/client/admin/cluster-admin.ts";
import { buildFetch, FETCH_VERSIONS, readFetch } from "../../../src/kafka/client/fetch/fetch-request.ts";
import { ErrorCode } from "../../../src/kafka/protocol/error-codes.ts";
import { fetch } from "../../../src/kafka/protocol/messages/fetch.ts";
import { ownClient } from "../clusters/own-client.ts";
import { eventually } from "../harness/processes.ts";
import {
  API_VERSIONS,
  encodeProduce,
  encodeRequest,
  IN_FLIGHT,
  ReplayConnection,
  REQUEST_MS_MAX,
  type EncodedProduce,
} from "./replay-connection.ts";

/** Loads on a single broker, and what other clients ask of it meanwhile. Each takes the broker's `host:port`. */

export const LOAD_TOPIC = "load";
const LOAD_PARTITIONS = [...Array(25).keys()];
const BACKLOG_TOPIC = "backlog";
const BACKLOG_PARTITIONS = [...Array(300).keys()];
const PRODUCERS = 40;
const NEW_CONNECTIONS = 300;
/** Smaller requests shorten the round trip in which the wait is counted. */
const BATCHES_BESIDE_NEW_CONNECTIONS = 12;
/** More than Odradek keeps in its own memory. */
const FILLER_BYTES = 200e6;

export interface Duration {
  readonly seconds: number;
  /** How many times all requests that the producers have in flight were answered meanwhile. */
  readonly roundTrips: number;
}

/** Creates the topics, and a backlog that the broker must read from its files. */
export async function prepareTopics(address: string): Promise<void> {
  const client = ownClient(address, "busy", REQUEST_MS_MAX);
  const connection = new ReplayConnection(address);
  try {
    for (const [name, partitions] of Object.entries({
      [BACKLOG_TOPIC]: BACKLOG_PARTITIONS,
      [LOAD_TOPIC]: LOAD_PARTITIONS,
    })) {
      const outcome = await new ClusterAdmin(client).createTopic({ name, partitions: partitions.length });
      if (outcome.code !== ErrorCode.NONE) throw new Error(`Failed to create topic ${name}: ${outcomeText(outcome)}`);
      await eventually(`${name} takes writes`, () =>
        tryWrite(connection, encodeProduce(name, partitions, { acks: 1 })),
      );
    }
    const filler = encodeProduce(LOAD_TOPIC, LOAD_PARTITIONS, { acks: 1, valueBytes: 8000 });
    for (let bytes = 0; bytes < FILLER_BYTES; bytes += filler.frame.length) await write(connection, filler);
  } finally {
    connection.close();
    await client.close();
  }
}

/** Times a task while producers saturate the broker. */
export async function underLoad(
  address: string,
  task: () => Promise<unknown>,
  batchesPerRequest = LOAD_PARTITIONS.length,
): Promise<Duration> {
  const request = encodeProduce(LOAD_TOPIC, LOAD_PARTITIONS.slice(0, batchesPerRequest), { acks: 1 });
  const connections = Array.from({ length: PRODUCERS }, () => new ReplayConnection(address));
  const load = { responses: 0, isOver: false };
  const roundTrips = (): number => load.responses / (PRODUCERS * IN_FLIGHT);
  const keepWriting = async (connection: ReplayConnection): Promise<void> => {
    for (; !load.isOver; load.responses++) await write(connection, request);
  };
  const measure = async (): Promise<Duration> => {
    await eventually("the producers are under way", () => roundTrips() >= 2);
    const [beganMs, before] = [performance.now(), roundTrips()];
    await task();
    load.isOver = true;
    return { seconds: (performance.now() - beganMs) / 1000, roundTrips: roundTrips() - before };
  };
  try {
    await Promise.all(connections.map((connection) => connection.send(API_VERSIONS)));
    const writers = connections.flatMap((connection) =>
      Array.from({ length: IN_FLIGHT }, () => keepWriting(connection)),
    );
    const [duration] = await Promise.all([measure(), Promise.all(writers)]);
    return duration;
  } finally {
    for (const connection of connections) connection.close();
  }
}

/** One fetch of an old record from each of 300 partitions, under load. */
export async function fetchBacklog(address: string): Promise<Duration> {
  const wanted = BACKLOG_PARTITIONS.map((partition) => ({
    topic: BACKLOG_TOPIC,
    partition,
    offset: 0,
    bytesMax: 1 << 20,
  }));
  const query = { wanted, readCommitted: false, responseBytesMax: 50 << 20 };
  const request = encodeRequest(fetch, FETCH_VERSIONS.first, buildFetch(query));
  const connection = new ReplayConnection(address);
  try {
    await connection.send(API_VERSIONS);
    return await underLoad(address, async () => {
      const empty = readFetch(query, await connection.send(request)).filter((one) => (one?.bytes.length ?? 0) === 0);
      if (empty.length > 0) throw new Error(`The fetch returned no records for ${empty.length} partitions`);
    });
  } finally {
    connection.close();
  }
}

/** 300 clients connect at once under load, and each waits for its first response. */
export async function connectAtOnce(address: string): Promise<Duration> {
  let connections: ReplayConnection[] = [];
  const connectAll = (): Promise<unknown> => {
    connections = Array.from({ length: NEW_CONNECTIONS }, () => new ReplayConnection(address));
    return Promise.all(connections.map((connection) => connection.send(API_VERSIONS)));
  };
  try {
    return await underLoad(address, connectAll, BATCHES_BESIDE_NEW_CONNECTIONS);
  } finally {
    for (const connection of connections) connection.close();
  }
}

export async function write(connection: ReplayConnection, request: EncodedProduce): Promise<void> {
  if (!(await tryWrite(connection, request))) throw new Error("The broker refused a write");
}

async function tryWrite(connection: ReplayConnection, request: EncodedProduce): Promise<boolean> {
  const { responses } = await connection.send(request);
  return responses[0]?.partitionResponses.every(({ errorCode }) => errorCode === ErrorCode.NONE) === true;
}
