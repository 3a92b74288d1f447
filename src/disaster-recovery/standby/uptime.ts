import { within } from "../../host/wait.ts";
import type { NegotiatedConnection } from "../../kafka/client/connection/api-negotiation.ts";
import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { apiVersions } from "../../kafka/protocol/messages/api-versions.ts";
import { ACL_CHANGE_ROOTS } from "../../kafka/znodes/acl.ts";
import { inCluster } from "../../kafka/znodes/in-cluster.ts";
import { paths } from "../../kafka/znodes/paths.ts";
import { exists, getChildren, sendAfterSync, sendAll, type Step } from "../../kafka/znodes/requests.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { wentBack, type Counters, type Uptime } from "./rollback.ts";
import type { Source } from "./site.ts";

/** Reads what shows that a source has not been restarted, for rollback.ts. */

/** Every new or deleted topic, and every change of a user, a quota or an ACL, changes the children of one of these. */
const COUNTED = [paths.topics, paths.configChanges, ...Object.values(ACL_CHANGE_ROOTS)];
/** A run does not wait longer for a connection. One that opens later serves the next run. */
const CONNECT_WAIT_MS = 1000;

/** Call this before a run, and the function that it returns after the run. */
export async function watchUptime(
  { admin, zookeeper }: Source,
  clusterId: string,
  connections: LastingConnections | undefined,
): Promise<() => Promise<Uptime>> {
  const read = async (): Promise<Uptime | undefined> =>
    zookeeper?.run(inCluster(clusterId, readUptime())).catch(ignoreOperational);
  const before = await read();
  if (before === undefined) {
    const opened = (await connections?.open(admin.client)) ?? [];
    return async () => ({ witnesses: (await connections?.survivorsOf(opened)) ?? [], counters: {} });
  }
  return async () => {
    const { witnesses, counters } = (await read()) ?? { witnesses: [], counters: {} };
    const lasting = witnesses.filter((one) => before.witnesses.includes(one));
    return { witnesses: wentBack(before.counters, counters) ? [] : lasting, counters };
  };
}

/** The witnesses are the brokers' registrations. A snapshot of a running machine has those too, so the counters are needed as well. */
function* readUptime(): Step<Uptime> {
  const [brokers, ...counted] = yield* sendAfterSync([
    getChildren(paths.brokerIds),
    ...COUNTED.map((path) => exists(path)),
  ]);
  const ids = brokers?.children.toSorted() ?? [];
  const registrations = yield* sendAll(ids.map((id) => exists(paths.broker(Number(id)))));
  const counters: Counters = {};
  for (const [index, path] of COUNTED.entries()) {
    const { cversion: count = 0, pzxid: zxid = 0 } = counted[index]?.stat ?? {};
    counters[path] = { count, zxid };
  }
  return {
    witnesses: registrations.flatMap(({ stat }) => (stat === undefined ? [] : `${stat.czxid}@${stat.ctime}`)),
    counters,
  };
}

interface Witness {
  readonly name: string;
  readonly connection: NegotiatedConnection;
}

/** Without ZooKeeper, a connection to each broker is the witness. These outlast the follower's other connections. */
export class LastingConnections {
  readonly #timeoutMs: number;
  readonly #byBroker = new Map<number, Witness>();
  #client: KafkaClient | undefined;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  async open(source: KafkaClient): Promise<Witness[]> {
    for (const [id, { connection }] of this.#byBroker) if (connection.closed) this.#byBroker.delete(id);
    // The brokers may have new addresses.
    if (this.#byBroker.size === 0) await this.close();
    const client = (this.#client ??= source.fork(this.#timeoutMs));
    const { random, timers } = client.host;
    const connect = async (id: number): Promise<void> => {
      const connection = await client.connectionTo(id).catch(ignoreOperational);
      if (connection !== undefined && this.#byBroker.get(id)?.connection !== connection)
        this.#byBroker.set(id, { name: random.bytes(8).toString("hex"), connection });
    };
    const opening = source.brokerIds.filter((id) => !this.#byBroker.has(id)).map(connect);
    await within(timers, this.#byBroker.size === 0 ? this.#timeoutMs : CONNECT_WAIT_MS, Promise.all(opening));
    return [...this.#byBroker.values()];
  }

  async survivorsOf(witnesses: readonly Witness[]): Promise<string[]> {
    const ask = async ({ name, connection }: Witness): Promise<string | undefined> => {
      const options = { versions: { last: 0 }, timeoutMs: this.#timeoutMs };
      return (await connection.send(apiVersions, () => ({}), options).catch(ignoreOperational)) && name;
    };
    return (await Promise.all(witnesses.map(ask))).flatMap((name) => name ?? []);
  }

  async close(): Promise<void> {
    await this.#client?.close();
    this.#client = undefined;
  }
}
