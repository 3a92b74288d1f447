import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { eventually, run, ServerProcess } from "../support/harness/processes.ts";
import { ADDRESSES, type TestNetwork } from "./test-network.ts";
import { succeed } from "./shell.ts";

/** Third-party clients, run on the administrator's machine. */

export const BOOTSTRAP = ADDRESSES.map((address) => `${address}:9092`).join();
export const PARTITIONS = 3;
/** A broker's ZooKeeper session expires after 18 s, and a follower leaves the ISR after up to 45 s. */
export const FAILOVER_MS_MAX = 90_000;
const POLL_MS = 300;

interface Metadata {
  readonly brokers: readonly unknown[];
  readonly topics: readonly {
    readonly topic: string;
    readonly partitions: readonly { readonly leader: number; readonly isrs: readonly unknown[] }[];
  }[];
}

async function ask(network: TestNetwork, ...command: readonly string[]): Promise<string> {
  const [program, ...args] = network.admin(...command);
  return (await run(program, args, { timeoutMs: 5000 })).stdout;
}

/** What one server says about the cluster. */
async function viewOf(network: TestNetwork, address: string) {
  const srvr = await ask(network, "bash", "-c", 'exec 3<>"/dev/tcp/$0/2181"; printf srvr >&3; exec cat <&3', address);
  const listed = await ask(network, "kcat", "-L", "-J", "-m", "2", "-b", `${address}:9092`);
  const { brokers = [], topics = [] }: Partial<Metadata> = JSON.parse(listed || "{}");
  return {
    mode: /^Mode: (\w+)/m.exec(srvr)?.[1],
    brokers: brokers.length,
    whole: topics
      .filter(({ partitions }) => partitions.every(({ leader, isrs }) => leader > 0 && isrs.length === 3))
      .map(({ topic }) => topic),
  };
}

/** Waits until ZooKeeper has a leader and two followers, and every broker sees three in-sync replicas of `topics`. */
export async function waitForHealth(network: TestNetwork, topics: readonly string[]): Promise<void> {
  await expect
    .poll(
      async () => {
        const views = await Promise.all(ADDRESSES.map((address) => viewOf(network, address)));
        return views.toSorted((a, b) => String(a.mode).localeCompare(String(b.mode)));
      },
      { timeout: FAILOVER_MS_MAX, interval: POLL_MS },
    )
    .toEqual(
      ["follower", "follower", "leader"].map((mode) => ({
        mode,
        brokers: 3,
        whole: expect.arrayContaining([...topics]),
      })),
    );
}

/** Waits until the broker at `address` lists this many brokers. */
export async function waitForBrokers(network: TestNetwork, address: string, count: number): Promise<void> {
  const isReached = async () => (await viewOf(network, address)).brokers === count || sleep(POLL_MS, false);
  await eventually(`${address} lists ${count} brokers`, isReached, FAILOVER_MS_MAX);
}

/** For a secure listener. */
export interface Login {
  readonly user: string;
  readonly password: string;
  /** Undefined for SASL without TLS. */
  readonly caFile?: string;
}

function kafkajsLogin({ user: username, password, caFile }: Login): string {
  const sasl = { mechanism: "scram-sha-256", username, password };
  return JSON.stringify({ ssl: caFile && { ca: [readFileSync(caFile, "utf8")] }, sasl });
}

export function kcatLogin(login: Login | undefined): string[] {
  if (login === undefined) return [];
  return [
    "sasl.mechanism=SCRAM-SHA-256",
    `sasl.username=${login.user}`,
    `sasl.password=${login.password}`,
    ...(login.caFile === undefined
      ? ["security.protocol=SASL_PLAINTEXT"]
      : ["security.protocol=SASL_SSL", `ssl.ca.location=${login.caFile}`]),
  ].flatMap((setting) => ["-X", setting]);
}

/** A kafkajs producer with acks=all, which writes numbered records to every partition until it is killed. */
export class Producer {
  readonly #network: TestNetwork;
  readonly #topic: string;
  readonly #bootstrap: string;
  readonly #login: Login | undefined;
  readonly #process: ServerProcess;
  /** By partition: `PARTITION OFFSET NUMBER`, as acknowledged. */
  readonly #acknowledged: string[][] = Array.from({ length: PARTITIONS }, () => []);

  constructor(network: TestNetwork, topic: string, bootstrap = BOOTSTRAP, login?: Login) {
    this.#bootstrap = bootstrap;
    this.#login = login;
    this.#network = network;
    this.#topic = topic;
    const command = [process.execPath, join(import.meta.dirname, "producer.js"), bootstrap, topic, String(PARTITIONS)];
    if (login !== undefined) command.push(kafkajsLogin(login));
    const [program, ...args] = network.admin("setpriv", "--pdeathsig", "KILL", ...command);
    this.#process = new ServerProcess(program, args, {
      onLine: (line) => {
        const [, record, partition] = /^ack ((\d+) .*)/.exec(line) ?? [];
        if (record !== undefined) this.#acknowledged[Number(partition)]?.push(record);
      },
    });
  }

  /** Waits for 20 more acknowledgements in every partition. */
  async progress(): Promise<void> {
    const goals = this.#acknowledged.map(({ length }) => length + 20);
    const isReached = () => {
      if (!this.#process.running) throw new Error(`the producer has exited:\n${this.#process.output.slice(-2000)}`);
      return this.#acknowledged.every(({ length }, partition) => length >= (goals[partition] ?? 0));
    };
    await eventually("more records are acknowledged in every partition", isReached, FAILOVER_MS_MAX);
  }

  get acknowledged(): string[] {
    return this.#acknowledged.flat();
  }

  /** Stops producing, and checks that every acknowledged record is stored at the offset that was acknowledged. */
  async expectNothingLost(earlier: readonly string[] = []): Promise<void> {
    await this.kill();
    const read = ["kcat", "-C", "-b", this.#bootstrap, "-t", this.#topic, "-e", "-q", "-f", "%p %o %s\\n"];
    const stored = new Set((await succeed(this.#network.admin(...read, ...kcatLogin(this.#login)))).split("\n"));
    expect(this.#acknowledged.flat().length).toBeGreaterThan(100);
    expect([...earlier, ...this.acknowledged].filter((record) => !stored.has(record))).toEqual([]);
  }

  async kill(): Promise<void> {
    await this.#process.stop("SIGKILL");
  }
}

/** A member of a consumer group, with kcat, which reads until it is killed. */
export class GroupConsumer {
  readonly #process: ServerProcess;
  readonly #received = new Set<string>();

  constructor(network: TestNetwork, topic: string, bootstrap = BOOTSTRAP, login?: Login) {
    const settings = [
      "auto.offset.reset=earliest",
      "socket.timeout.ms=5000",
      "topic.metadata.refresh.interval.ms=3000",
    ];
    const options = ["-b", bootstrap, "-u", "-E", "-f", "got %p %o %s\\n", ...settings.flatMap((one) => ["-X", one])];
    const [program, ...args] = network.admin(
      "setpriv",
      "--pdeathsig",
      "KILL",
      "kcat",
      ...options,
      ...kcatLogin(login),
      "-G",
      "readers",
      topic,
    );
    this.#process = new ServerProcess(program, args, { onLine: (line) => this.#received.add(line) });
  }

  /** Leaves the group to a new member, which counts what this one has received. */
  async handOver(...successor: ConstructorParameters<typeof GroupConsumer>): Promise<GroupConsumer> {
    // On SIGTERM, kcat commits the record that it is polling without printing it, and after a full stop it can hang.
    await this.kill();
    const next = new GroupConsumer(...successor);
    for (const line of this.#received) next.#received.add(line);
    return next;
  }

  /** Waits until the group has received everything that has been acknowledged so far. */
  async catchUp(producer: Producer): Promise<void> {
    const records = producer.acknowledged;
    const isReached = () => {
      if (!this.#process.running) throw new Error(`the consumer has exited:\n${this.#process.output.slice(-2000)}`);
      return records.every((record) => this.#received.has(`got ${record}`));
    };
    await eventually("the group receives every acknowledged record", isReached, FAILOVER_MS_MAX).catch((cause) => {
      const missing = records.filter((record) => !this.#received.has(`got ${record}`));
      throw new Error(`the group lacks ${missing.length} records, first: ${missing.slice(0, 5).join("; ")}`, { cause });
    });
  }

  async kill(): Promise<void> {
    await this.#process.stop("SIGKILL");
  }
}
