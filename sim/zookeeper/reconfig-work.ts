import type { SimNode } from "../../src/host/sim/node.ts";
import type { World } from "../../src/host/sim/world.ts";
import { sleep } from "../../src/host/wait.ts";
import { must } from "../../src/lib/assert.ts";
import type { Prng } from "../../src/lib/prng.ts";
import { ZooKeeperClient, type Outcome } from "../../src/zookeeper/client/client.ts";
import { formatEnsemble, parseEnsemble, type Ensemble } from "../../src/zookeeper/config/ensemble.ts";
import { OpCode } from "../../src/zookeeper/protocol/op-codes.ts";
import { getDataResponse, reconfigRequest, type ReconfigRequest } from "../../src/zookeeper/protocol/records.ts";
import { CLIENT_PORT, type ClientTap } from "./client-tap.ts";
import { FAULTS_UNTIL_MS } from "./draw.ts";
import type { FaultContext } from "./faults.ts";
import { Violation } from "./violation.ts";

export const CONFIG_DIRECTORY = "/conf";
export const CONFIG_FILE = `${CONFIG_DIRECTORY}/zoo.cfg`;
/** A reconfig moves members between these. */
export const QUORUM_PORTS = [2888, 2889] as const;

/** Puts zoo.cfg and myid on a node's disk, where the member rewrites the former. */
export function installConfig(node: SimNode, id: number, dataDir: string, lines: readonly string[]): void {
  const { files } = node.disk;
  for (const [directory, name, text] of [
    [CONFIG_DIRECTORY, "zoo.cfg", lines.join("\n")],
    [dataDir, "myid", String(id)],
  ] as const) {
    files.makeDirectory(directory);
    const file = files.create(`${directory}/${name}`);
    files.write(file, [Buffer.from(text)], 0);
    files.sync(file);
    files.syncDirectory(directory);
  }
  files.syncDirectory("/");
}

export function reconfig(client: ZooKeeperClient, request: Partial<ReconfigRequest>): Promise<Outcome<Ensemble>> {
  const whole = { joiningServers: null, leavingServers: null, newMembers: null, curConfigId: -1, ...request };
  return client.send(
    OpCode.reconfig,
    "/",
    () => reconfigRequest.encode(whole),
    (reader) => must(parseEnsemble(String(getDataResponse.read(reader).data)), "config in the response"),
  );
}

/**
 * An operator who reconfigures the ensemble at random while the faults last, and often crashes or isolates a member in
 * the middle of it. At the end all members have one config, which is not older than any that was acknowledged.
 */
export class ReconfigWork {
  readonly #world: World;
  readonly #node: SimNode;
  readonly #tap: ClientTap;
  readonly #context: FaultContext;
  readonly #tickMs: number;
  readonly #draws: Prng;
  readonly #acknowledged: Ensemble[] = [];
  #running: Promise<void> | undefined;

  constructor(context: FaultContext, tap: ClientTap, tickMs: number) {
    this.#world = context.world;
    this.#node = context.world.addNode("operator");
    this.#tap = tap;
    this.#context = context;
    this.#tickMs = tickMs;
    this.#draws = context.world.prng("reconfigs");
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Waits for the last request, and for any that the network has delayed. */
  async finish(): Promise<void> {
    await this.#world.settle(must(this.#running, "operator"), 60_000);
    await this.#world.run({ forMs: 1000 });
  }

  /** Returns the number of acknowledged reconfigs. */
  check(configs: readonly Ensemble[]): number {
    const texts = new Set(configs.map((config) => formatEnsemble(config)));
    if (texts.size !== 1) throw new Violation("one config", `the members end with\n${[...texts].join("\nand\n")}`);
    const { version } = must(configs[0], "config");
    const lost = this.#acknowledged.find((config) => config.version > version);
    if (lost !== undefined)
      throw new Violation("acknowledged reconfigs survive", `${formatEnsemble(lost)}\nbecame\n${[...texts].join()}`);
    return this.#acknowledged.length;
  }

  async #run(): Promise<void> {
    const { host } = this.#node;
    const connect = this.#context.members.map(({ name }) => `${name}:${CLIENT_PORT}`).join(",");
    for (let round = 1; this.#world.nowMs < FAULTS_UNTIL_MS; round++) {
      await sleep(host.timers, this.#draws.pick([1, 200, 1000, 2500]));
      const sessionTimeoutMs = this.#tickMs * 4;
      const client = new ZooKeeperClient(this.#tap.wrap(host, `operator#${round}`), { connect, sessionTimeoutMs });
      client.start();
      await client.whenConnected();
      if (this.#world.nowMs < FAULTS_UNTIL_MS && this.#draws.chance(1, 3)) this.#ambush();
      const requests = Array.from({ length: this.#draws.pick([1, 1, 1, 2]) }, () => reconfig(client, this.#request()));
      for (const outcome of await Promise.all(requests)) if (outcome.ok) this.#acknowledged.push(outcome.value);
      await client.close();
    }
  }

  #request(): Partial<ReconfigRequest> {
    const draws = this.#draws;
    const { members, leader } = this.#context;
    const ids = members.map((_, index) => index + 1);
    // A member that was away must still find one of the voters it knows, so only one election port moves.
    const line = (id: number): string =>
      `server.${id}=${members[id - 1]?.name}:${QUORUM_PORTS[draws.chance(1, 6) ? 1 : 0]}:` +
      `${id === 1 && draws.chance(1, 3) ? 3889 : 3888}${draws.chance(1, 5) ? ":observer" : ""};${CLIENT_PORT}`;
    const leading = members.findIndex((node) => node === leader()) + 1;
    const curConfigId = draws.chance(1, 5) ? (this.#acknowledged.at(-1)?.version ?? 0) : -1;
    if (draws.chance(1, 2))
      return {
        curConfigId,
        newMembers: ids
          .filter(() => draws.chance(3, 5))
          .map(line)
          .join(),
      };
    return {
      curConfigId,
      joiningServers: ids
        .filter(() => draws.chance(1, 4))
        .map(line)
        .join(),
      leavingServers: ids.filter((id) => draws.chance(1, id === leading ? 2 : 6)).join(),
    };
  }

  #ambush(): void {
    const [world, draws] = [this.#world, this.#draws];
    const { members, leader, restart } = this.#context;
    const first = leader() ?? draws.pick(members);
    const victims = members.filter((node) => (node === first ? draws.chance(2, 3) : draws.chance(1, 4)));
    const [kind, forMs] = [draws.pick(["kill", "power", "partition"]), draws.between(10, 3000)];
    world.after(draws.between(0, draws.pick([5_000, 30_000, 150_000])) / 1000, () => {
      if (kind === "partition") {
        world.net.partition(
          victims,
          members.filter((node) => !victims.includes(node)),
        );
        world.after(forMs, () => world.net.heal());
        return;
      }
      for (const node of victims) {
        if (kind === "kill") node.kill();
        else node.powerLoss();
        world.after(forMs, () => node.up || restart(node));
      }
    });
  }
}
