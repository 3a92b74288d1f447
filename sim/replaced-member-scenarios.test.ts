import { describe, expect, test } from "vitest";
import type { SimNode } from "../src/host/sim/node.ts";
import { withTripwires } from "../src/host/sim/tripwires.ts";
import { World } from "../src/host/sim/world.ts";
import { writeOrder } from "../src/kafka/znodes/replacement-orders.ts";
import { ZooKeeperSession } from "../src/kafka/znodes/zookeeper-session.ts";
import { must } from "../src/lib/assert.ts";
import { errorCode, toError } from "../src/lib/error.ts";
import { ZooKeeperClient } from "../src/zookeeper/client/client.ts";
import { memberState } from "../src/zookeeper/client/four-letter-word.ts";
import { loadMemberConfig } from "../src/zookeeper/config/load.ts";
import { QuorumMember } from "../src/zookeeper/server/quorum-member.ts";
import { copyDisk, restoreDisk, type DiskCopy } from "./operators/disk-copy.ts";
import { CONFIG_FILE, installConfig, reconfig } from "./zookeeper/reconfig-work.ts";

/** Member N begins on the machine zN. The machine `new` is spare. */

const SETTINGS = ["tickTime=500", "initLimit=10", "syncLimit=4", "dataDir=/data", "clientPort=2181", "skipACL=yes"];
const FILE = "/data/version-2/listedHost";

class Scene {
  /** The machines whose member has stayed out, with its message. */
  readonly refusals = new Map<string, string>();
  readonly world = new World({
    seed: "1",
    expected: ({ node, reason }) => {
      this.refusals.set(node, reason.message);
      return errorCode(reason) === "ZK_REPLACED";
    },
  });
  readonly hosts: readonly string[];
  readonly #settings: readonly string[];
  readonly #nodes: ReadonlyMap<string, SimNode>;
  readonly #members = new Map<string, QuorumMember>();

  constructor(count: number, settings: readonly string[]) {
    this.hosts = Array.from({ length: count }, (_, index) => `z${index + 1}`);
    this.#settings = settings;
    this.#nodes = new Map([...this.hosts, "new", "client"].map((name) => [name, this.world.addNode(name)]));
  }

  node(name: string): SimNode {
    return must(this.#nodes.get(name), "node");
  }

  /** The hosts of the server lines, with another one for this id. */
  listing(id: number, host: string): string[] {
    return this.hosts.with(id - 1, host);
  }

  /** Cuts the power, after the operating system has written everything. Returns the disk. */
  lose(name: string): DiskCopy {
    const disk = copyDisk(this.node(name));
    restoreDisk(this.node(name), disk);
    return disk;
  }

  configure(name: string, id: number, hosts: readonly string[]): void {
    const node = this.node(name);
    restoreDisk(
      node,
      copyDisk(node).filter(({ path }) => path !== CONFIG_FILE && path !== "/data/myid"),
    );
    const lines = hosts.map((host, index) => `server.${index + 1}=${host}:2888:3888`);
    installConfig(node, id, "/data", [...SETTINGS, ...this.#settings, ...lines]);
  }

  start(name: string): void {
    const node = this.node(name);
    node.kill();
    const host = node.start();
    this.#members.delete(name);
    this.refusals.delete(name);
    loadMemberConfig(host.disk, CONFIG_FILE)
      .then(({ config }) => QuorumMember.start(host, config))
      .then((member) => this.#members.set(name, member))
      .catch((error: unknown) => host.fail(toError(error)));
  }

  serves(name: string): boolean {
    return this.node(name).up && this.#members.get(name)?.status.mode !== undefined;
  }

  /** Starts a member, and gives it the time to join or to give up. */
  async outcome(name: string): Promise<string> {
    this.start(name);
    await this.world.run({ forMs: 10_000 });
    return this.serves(name) ? "serves" : this.refusals.has(name) ? "stays out" : "waits";
  }

  /** Restarts the other members one at a time, with `host` in the line of `id`. */
  async relist(id: number, host: string, names = this.hosts.toSpliced(id - 1, 1)): Promise<void> {
    for (const name of names) {
      this.configure(name, this.hosts.indexOf(name) + 1, this.listing(id, host));
      this.start(name);
      await this.world.run({ forMs: 10_000 });
    }
  }

  /** As deploy does it: the new member starts before the others know it. */
  async replace(id: number): Promise<void> {
    await this.world.run({ forMs: 5000 });
    this.configure("new", id, this.listing(id, "new"));
    expect(await this.outcome("new")).toBe("serves");
    await this.relist(id, "new");
    expect(this.serves("new")).toBe(true);
  }

  /** As deploy does. */
  async order(id: number): Promise<void> {
    const client = new ZooKeeperClient(this.node("client").host, { connect: "new:2181", sessionTimeoutMs: 10_000 });
    client.start();
    await this.world.settle(new ZooKeeperSession(client).run(writeOrder({ host: `z${id}`, id, by: "new" })));
    await this.world.settle(client.close());
  }

  async reconfig(line: string): Promise<void> {
    const client = new ZooKeeperClient(this.node("client").host, { connect: "z3:2181", sessionTimeoutMs: 10_000 });
    client.start();
    expect(await this.world.settle(reconfig(client, { joiningServers: line }))).toMatchObject({ ok: true });
    await this.world.run({ forMs: 10_000 });
  }

  async problems(): Promise<unknown[]> {
    const ask = (host: string) => memberState(this.node("client").host, { host, port: 2181 }, 1000, undefined);
    const states = await this.world.settle(Promise.all(this.hosts.map(ask)));
    return states.flatMap((state) => ("problem" in state && state.kind === "serving" ? state.problem : []));
  }
}

interface Shape {
  readonly count?: number;
  readonly settings?: readonly string[];
  /** What each member has in its own line. */
  readonly ownHost?: string;
}

function play(script: (scene: Scene) => Promise<void>, { count = 3, settings = [], ownHost }: Shape = {}) {
  return withTripwires(async () => {
    const scene = new Scene(count, settings);
    for (const [index, name] of scene.hosts.entries()) {
      scene.configure(name, index + 1, scene.listing(index + 1, ownHost ?? name));
      scene.start(name);
    }
    await scene.world.run({ forMs: 5000 });
    expect(scene.hosts.filter((name) => !scene.serves(name))).toEqual([]);
    await script(scene);
  });
}

describe("a replaced member stays out", () => {
  test.each([
    [1, 3],
    [2, 3],
    [3, 3],
    [2, 5],
  ])("as member %i of %i, while the new one runs, and by order also while that is down", (id, count) =>
    play(
      async (s) => {
        s.lose(`z${id}`);
        await s.replace(id);
        expect(await s.outcome(`z${id}`)).toBe("stays out");
        expect(s.refusals.get(`z${id}`)).toContain(`at new has replaced this one (z${id}) as ZooKeeper member ${id}`);
        expect(s.serves("new")).toBe(true);
        expect(await s.problems()).toEqual([]);
        await s.order(id);
        s.lose("new");
        expect(await s.outcome(`z${id}`)).toBe("stays out");
        expect(s.refusals.get(`z${id}`)).toContain(`:2181 delete /replaced-servers/z${id}"`);
        expect(await s.outcome("new")).toBe("serves");
      },
      { count },
    ),
  );

  test("if it was only cut off", () =>
    play(async (s) => {
      s.world.net.isolate(s.node("z3"));
      await s.replace(3);
      s.world.net.heal();
      await s.world.run({ forMs: 30_000 });
      expect([...s.refusals.keys()]).toEqual(["z3"]);
      expect(s.serves("new")).toBe(true);
    }));

  test("when all servers get their power back at once", () =>
    play(async (s) => {
      s.lose("z3");
      await s.replace(3);
      for (const name of ["z3", "z1", "z2", "new"]) s.start(name);
      await s.world.run({ forMs: 30_000 });
      expect([...s.refusals.keys()]).toEqual(["z3"]);
      expect(["z1", "z2", "new"].filter((name) => !s.serves(name))).toEqual([]);
    }));

  test("after a reconfig, and keeps its config", () =>
    play(
      async (s) => {
        s.lose("z1");
        s.configure("new", 1, s.listing(1, "new"));
        await s.reconfig("server.1=new:2888:3888;2181");
        expect(await s.outcome("new")).toBe("serves");
        for (let boot = 0; boot < 2; boot++) expect(await s.outcome("z1")).toBe("stays out");
      },
      { settings: ["reconfigEnabled=true"] },
    ));

  test.each([1, 3])("without an order, from the moment that the new member %i is back", (id) =>
    play(async (s) => {
      s.lose(`z${id}`);
      await s.replace(id);
      s.lose("new");
      expect(await s.outcome(`z${id}`)).toBe("serves");
      expect(await s.outcome("new")).toBe("serves");
      expect([...s.refusals.keys()]).toEqual([`z${id}`]);
    }),
  );

  test("until the new one is stopped, which is then replaced in turn", () =>
    play(async (s) => {
      s.lose("z1");
      await s.replace(1);
      s.lose("new");
      expect(await s.outcome("z1")).toBe("serves");
      await s.relist(1, "z1");
      expect(await s.outcome("new")).toBe("stays out");
    }));
});

test("the leader names two servers that evict each other, if the old one has no record of its address", () =>
  play(async (s) => {
    const disk = s.lose("z1").filter(({ path }) => path !== FILE);
    await s.replace(1);
    restoreDisk(s.node("z1"), disk);
    await s.outcome("z1");
    const hosts = [s.node("z1").address, s.node("new").address].join(" and ");
    expect(await s.problems()).toEqual([
      { kind: "duplicate-member", reason: `two servers connect to it as member 1, from ${hosts}` },
    ]);
    s.lose("z1");
    await s.world.run({ forMs: 15_000 });
    expect(await s.problems()).toEqual([]);
    expect(s.serves("new")).toBe(true);
  }));

describe("a member serves", () => {
  test("from an older snapshot, with a wiped disk, and with the disk that was not mounted", () =>
    play(async (s) => {
      const snapshot = copyDisk(s.node("z1"));
      for (const disk of [snapshot, snapshot.filter(({ path }) => !path.includes("version-2")), snapshot]) {
        restoreDisk(s.node("z1"), disk);
        expect(await s.outcome("z1")).toBe("serves");
      }
    }));

  test("after its disk has moved to another host and back, each time before the others know", () =>
    play(async (s) => {
      for (const [from, to] of [
        ["z1", "new"],
        ["new", "z1"],
      ] as const) {
        restoreDisk(s.node(to), s.lose(from));
        await s.world.run({ forMs: 5000 });
        s.configure(to, 1, s.listing(1, to));
        for (let boot = 0; boot < 2; boot++) expect(await s.outcome(to)).toBe("serves");
        await s.relist(1, to);
        expect(s.serves(to)).toBe(true);
      }
    }));

  test("as a replacement that restarts after each of the others has learnt of it", () =>
    play(
      async (s) => {
        s.lose("z1");
        s.configure("new", 1, s.listing(1, "new"));
        expect(await s.outcome("new")).toBe("serves");
        for (const name of s.hosts.slice(1)) {
          await s.relist(1, "new", [name]);
          expect(await s.outcome("new")).toBe("serves");
        }
      },
      { count: 5 },
    ));

  test("as a pod that keeps its name and gets another address", () =>
    play(async (s) => {
      s.lose("z1");
      s.world.net.move(s.node("z1"));
      expect(await s.outcome("z1")).toBe("serves");
    }));

  test.each(["another name of its address", "a name that it can't resolve"])("if the others list %s", (what) =>
    play(async (s) => {
      await s.relist(3, what.startsWith("another") ? s.node("z3").address : "unknown");
      expect(await s.outcome("z3")).toBe("serves");
    }),
  );

  test.each([1, 3])("as member %i, if the others list an address that is forwarded to it", (id) =>
    play(async (s) => {
      s.world.net.forward("192.0.2.1", `z${id}`);
      await s.relist(id, "192.0.2.1");
      expect(s.serves(`z${id}`)).toBe(true);
      expect(await s.outcome(`z${id}`)).toBe("serves");
      expect(s.hosts.filter((name) => !s.serves(name))).toEqual([]);
    }),
  );

  test("if the others list a proxy, which accepts connections and says nothing", () =>
    play(async (s) => {
      let accepted = 0;
      const listening = s.node("new").host.net.listen({ port: 3888 }, (connection) => {
        if (connection.remoteHost === s.node("z3").address) accepted++;
        connection.start({ data: () => undefined, close: () => undefined });
      });
      await s.world.settle(listening);
      await s.relist(3, "new");
      expect(await s.outcome("z3")).toBe("serves");
      expect(accepted).toBeGreaterThan(0);
    }));

  test("if the others list the address of another ensemble's member", () =>
    play(async (s) => {
      s.configure("new", 1, ["new", "192.0.2.2", "192.0.2.3"]);
      s.start("new");
      await s.relist(3, "new");
      expect(await s.outcome("z3")).toBe("serves");
    }));

  test("despite an order, once the others list it again", () =>
    play(async (s) => {
      s.lose("z1");
      await s.replace(1);
      await s.order(1);
      s.lose("new");
      await s.relist(1, "z1");
      expect(await s.outcome("z1")).toBe("serves");
    }));

  test("with 0.0.0.0 in its own line, whatever the others list", () =>
    play(
      async (s) => {
        expect(await s.outcome("z3")).toBe("serves");
        await s.relist(3, "192.0.2.1");
        expect(await s.outcome("z3")).toBe("serves");
      },
      { ownHost: "0.0.0.0" },
    ));

  test("behind NAT, when its public address changes", () =>
    play(
      async (s) => {
        s.lose("z3");
        await s.relist(3, "192.0.2.1");
        s.configure("z3", 3, s.listing(3, "192.0.2.1"));
        expect(await s.outcome("z3")).toBe("serves");
        expect(String(s.node("z3").disk.peek(FILE))).toBe("192.0.2.1\n");
        s.lose("z3");
        await s.relist(3, "192.0.2.2");
        expect(await s.outcome("z3")).toBe("serves");
      },
      { settings: ["quorumListenOnAllIPs=true"] },
    ));

  test("if only one of the others lists another host", () =>
    play(async (s) => {
      await s.relist(3, "new", ["z1"]);
      expect(await s.outcome("z3")).toBe("serves");
    }));

  test("when a reconfig gives it the host to which it is about to move", () =>
    play(
      async (s) => {
        await s.reconfig("server.1=new:2888:3888;2181");
        expect(s.serves("z1")).toBe(true);
        restoreDisk(s.node("new"), s.lose("z1"));
        expect(await s.outcome("new")).toBe("serves");
      },
      { settings: ["reconfigEnabled=true"] },
    ));

  test("when a reconfig has renamed it while it was down", () =>
    play(
      async (s) => {
        s.lose("z1");
        await s.reconfig(`server.1=${s.node("z1").address}:2888:3888;2181`);
        expect(await s.outcome("z1")).toBe("serves");
      },
      { settings: ["reconfigEnabled=true"] },
    ));
});
