import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { realHost } from "../../../src/host/real/host.ts";
import { ZooKeeperClient, type Outcome, type ZooKeeperClientOptions } from "../../../src/zookeeper/client/client.ts";
import { ErrorCode } from "../../../src/zookeeper/protocol/errors.ts";
import { eventually } from "../harness/processes.ts";

const host = realHost({ logLevel: "silent" });

/** Opens a session; the caller ends it. */
export async function connectClient(
  connect: string,
  options: Partial<ZooKeeperClientOptions> = {},
): Promise<ZooKeeperClient> {
  const client = new ZooKeeperClient(host, { connect, sessionTimeoutMs: 10_000, ...options });
  client.start();
  const state = await Promise.race([
    client.whenConnected(),
    eventually(`a session at ${connect}`, () => client.state === "connected"),
  ]);
  expect(state).toBe(true);
  return client;
}

/** Opens a session for the duration of `use`. */
export async function withClient<T>(
  connect: string,
  use: (client: ZooKeeperClient) => Promise<T>,
  options: Partial<ZooKeeperClientOptions> = {},
): Promise<T> {
  const client = await connectClient(connect, options);
  try {
    return await use(client);
  } finally {
    await client.close();
  }
}

/** Unwraps an outcome that must be a success. */
export async function valueOf<T>(outcome: Promise<Outcome<T>>): Promise<T> {
  const settled = await outcome;
  if (!settled.ok)
    throw new Error(
      `expected a value, got the code ${Object.entries(ErrorCode).find(([, code]) => code === settled.code)?.[0] ?? settled.code}`,
    );
  return settled.value;
}

/** Dumps everything that a client can see of a tree, one line per znode, depth first. */
export async function treeOf(client: ZooKeeperClient, path = "/"): Promise<string[]> {
  const [data, acl] = await Promise.all([client.getData(path), client.getACL(path)]);
  if (!data.ok || !acl.ok) throw new Error(`${path} can't be read`);
  const names = data.value.stat.numChildren === 0 ? [] : (await valueOf(client.getChildren(path))).children;
  const { data: bytes } = data.value;
  const seen = {
    path,
    data:
      bytes === null || bytes.length <= 100
        ? (bytes?.toString("latin1") ?? null)
        : `${bytes.length} bytes from ${bytes.toString("hex", 0, 8)} to ${bytes.toString("hex", bytes.length - 8)}`,
    stat: data.value.stat,
    acl: acl.value.acl,
  };
  const line = JSON.stringify(seen, (_key, value: unknown) =>
    typeof value === "bigint" ? `0x${BigInt.asUintN(64, value).toString(16)}` : value,
  );
  const below = await Promise.all(
    names.toSorted().map((child) => treeOf(client, path === "/" ? `/${child}` : `${path}/${child}`)),
  );
  return [line, ...below.flat()];
}

/**
 * Like `treeOf`, but after a sync, so that it includes all committed writes. Authenticates with `digest` if
 * given.
 */
export async function syncedTree(connect: string, digest?: ZooKeeperClientOptions["digest"]): Promise<string[]> {
  const read = async (client: ZooKeeperClient): Promise<string[]> => {
    await valueOf(client.sync("/"));
    return treeOf(client);
  };
  return withClient(connect, read, { digest });
}

/** The pause between one worker's requests, so that the load does not saturate the members. */
const THINK_MS = 25;

/**
 * Concurrent clients that create znodes and record which were acknowledged. NodeExists counts as an
 * acknowledgement, because requests in flight are retried after a connection loss.
 */
export class Load {
  readonly #clients: readonly ZooKeeperClient[];
  readonly #root: string;
  readonly acknowledged: string[] = [];
  #stopped = false;
  #lanes: Promise<unknown> = Promise.resolve();

  constructor(clients: readonly ZooKeeperClient[], root: string) {
    this.#clients = clients;
    this.#root = root;
  }

  start(lanesPerClient: number): void {
    const lanes = this.#clients.flatMap((client, index) =>
      Array.from({ length: lanesPerClient }, (_, lane) => this.#run(client, `${index}-${lane}`)),
    );
    this.#lanes = Promise.all(lanes);
    // `stop` awaits the same promise and reports the error.
    this.#lanes.catch(() => undefined);
  }

  /** Waits for `count` more acknowledgements. */
  async waitForMore(count: number): Promise<void> {
    const goal = this.acknowledged.length + count;
    await eventually(`${count} more acknowledged creates`, () => this.acknowledged.length >= goal);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#lanes;
  }

  async #run(client: ZooKeeperClient, lane: string): Promise<void> {
    for (let n = 0; !this.#stopped; n++) {
      const path = `${this.#root}/${lane}-${n}`;
      const made = await client.create(path, Buffer.from(path));
      if (!made.ok && made.code !== ErrorCode.nodeExists) throw new Error(`${path}: code ${made.code}`);
      this.acknowledged.push(path);
      await sleep(THINK_MS);
    }
  }
}
