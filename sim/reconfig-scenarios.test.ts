import { expect, test } from "vitest";
import type { SimNode } from "../src/host/sim/node.ts";
import { withTripwires } from "../src/host/sim/tripwires.ts";
import { World } from "../src/host/sim/world.ts";
import { must } from "../src/lib/assert.ts";
import { toError } from "../src/lib/error.ts";
import { ZooKeeperClient } from "../src/zookeeper/client/client.ts";
import { voters, type Ensemble } from "../src/zookeeper/config/ensemble.ts";
import { loadMemberConfig } from "../src/zookeeper/config/load.ts";
import { ErrorCode } from "../src/zookeeper/protocol/errors.ts";
import type { ReconfigRequest } from "../src/zookeeper/protocol/records.ts";
import { QuorumMember } from "../src/zookeeper/server/quorum-member.ts";
import { CONFIG_PATH } from "../src/zookeeper/tree/paths.ts";
import { MemberInvariants } from "./zookeeper/invariants.ts";
import { CONFIG_DIRECTORY, CONFIG_FILE, installConfig, reconfig } from "./zookeeper/reconfig-work.ts";

/** Scripted reconfigurations. Members 1 to 3 vote at first, and member 3 leads. Members 4 to 6 wait to be added. */

const IDS = [1, 2, 3, 4, 5, 6];
const SETTINGS = ["tickTime=500", "initLimit=10", "syncLimit=4", "dataDir=/data", "reconfigEnabled=true"];
const NEXT_FILE = `${CONFIG_FILE}.dynamic.next`;

const line = (id: number, rest = "2888:3888;2181"): string => `server.${id}=z${id}:${rest}`;
const lines = (...ids: readonly number[]): string => ids.map((id) => line(id)).join();
const idsOf = (ensemble: Ensemble): number[] => voters(ensemble).map(({ id }) => id);

class Scene {
  readonly world = new World({ seed: "1", expected: () => false });
  readonly #nodes = IDS.map((id) => this.world.addNode(`z${id}`));
  readonly #clientNode = this.world.addNode("client");
  readonly #members = new Map<number, QuorumMember>();
  readonly #invariants = new MemberInvariants(1);

  constructor(settings: readonly string[]) {
    for (const id of IDS) {
      const own = id > 3 ? [line(id, "2888:3888:observer;2181")] : [];
      installConfig(this.node(id), id, "/data", [
        "# A comment",
        ...SETTINGS,
        ...settings,
        line(1),
        line(2),
        line(3),
        ...own,
      ]);
    }
  }

  node(id: number): SimNode {
    return must(this.#nodes[id - 1], "node");
  }

  status(id: number): QuorumMember["status"] | undefined {
    return this.node(id).up ? this.#members.get(id)?.status : undefined;
  }

  file(id: number, path: string): string | undefined {
    return this.node(id).disk.peek(path)?.toString();
  }

  start(...ids: readonly number[]): void {
    for (const id of ids) {
      const node = this.node(id);
      if (!node.up) node.start();
      const { host } = node;
      this.#members.delete(id);
      loadMemberConfig(host.disk, CONFIG_FILE)
        .then(({ config }) => QuorumMember.start(host, config))
        .then((member) => {
          this.#members.set(id, member);
          return this.#invariants.watch(node, member);
        })
        .catch((error: unknown) => host.fail(toError(error)));
    }
  }

  async until(holds: () => boolean): Promise<void> {
    await this.world.run({ until: holds, withinMs: 60_000 });
  }

  serving(...ids: readonly number[]): Promise<void> {
    return this.until(() => ids.every((id) => this.status(id)?.mode !== undefined));
  }

  async client(id: number, port = 2181): Promise<ZooKeeperClient> {
    const client = new ZooKeeperClient(this.#clientNode.host, { connect: `z${id}:${port}`, sessionTimeoutMs: 10_000 });
    client.start();
    await this.world.settle(client.whenConnected());
    return client;
  }

  /** Returns the new config's voters, or the error code. */
  async reconfig(id: number, request: Partial<ReconfigRequest>): Promise<number[] | ErrorCode> {
    const outcome = await this.world.settle(reconfig(await this.client(id), request));
    return outcome.ok ? idsOf(outcome.value) : outcome.code;
  }

  async writes(id: number, port?: number): Promise<boolean> {
    const client = await this.client(id, port);
    return (await this.world.settle(client.setData("/", Buffer.from("written")))).ok;
  }
}

function play(script: (scene: Scene) => Promise<void>, settings = ["skipACL=yes"]): Promise<void> {
  return withTripwires(async () => {
    const scene = new Scene(settings);
    scene.start(...IDS);
    await scene.serving(...IDS);
    expect(scene.status(3)?.mode).toBe("leader");
    await script(scene);
  });
}

test("a reconfig replaces every member, fires the config's watch, and survives a power failure", () =>
  play(async (s) => {
    const watcher = await s.client(5);
    const fired: string[] = [];
    await s.world.settle(watcher.getData(CONFIG_PATH, ({ path }) => fired.push(path)));
    expect(await s.reconfig(1, { newMembers: lines(4, 5, 6) })).toEqual([4, 5, 6]);
    await s.until(() => [4, 5, 6].some((id) => s.status(id)?.mode === "leader"));
    await s.serving(...IDS);
    expect(fired).toEqual([CONFIG_PATH]);
    for (const id of IDS) s.node(id).powerLoss();
    s.start(1, 4, 5);
    await s.serving(1, 4, 5);
    expect(await s.writes(1)).toBe(true);
    const version = must(s.status(4), "status").ensemble.version.toString(16);
    const servers = [4, 5, 6].map((id) => `${line(id, "2888:3888:participant;0.0.0.0:2181")}\n`).join("");
    expect(s.file(4, `${CONFIG_FILE}.dynamic.${version}`)).toBe(servers);
    expect(s.file(4, CONFIG_FILE)).toBe(
      ["# A comment", ...SETTINGS, "skipACL=yes", `dynamicConfigFile=${CONFIG_FILE}.dynamic.${version}`, ""].join("\n"),
    );
    expect(s.file(4, NEXT_FILE)).toBeUndefined();
    const read = await s.world.settle((await s.client(5)).getData(CONFIG_PATH));
    expect(read.ok && String(read.value.data)).toBe(`${servers}version=${version}`);
  }));

test("a removed leader hands over without an election, and loses no write in flight", () =>
  play(async (s) => {
    const elections = (): number =>
      [1, 2, 3].flatMap((id) => s.node(id).log.lines()).filter((text) => text.includes("Starting leader election"))
        .length;
    const [client, before] = [await s.client(1), elections()];
    const changed = reconfig(client, { leavingServers: "3" });
    const writes = Array.from({ length: 20 }, (_, index) => client.create(`/n${index}`, null));
    expect((await s.world.settle(changed)).ok).toBe(true);
    await s.world.settle(Promise.all(writes));
    await s.until(() => s.status(3)?.mode === "follower");
    expect(elections()).toBe(before);
    expect((await s.world.settle((await s.client(3)).exists("/n19"))).ok).toBe(true);
  }));

test("a reconfig changes roles and all three ports of running members", () =>
  play(async (s) => {
    const joiningServers = [line(1, "2888:3888:observer;2181"), line(3, "2889:3889;2182"), line(4)].join();
    expect(await s.reconfig(2, { joiningServers })).toEqual([2, 3, 4]);
    await s.until(() => s.status(1)?.mode === "observer" && s.status(3)?.mode === "follower");
    expect(await s.writes(3, 2182)).toBe(true);
    // Member 3 is needed for the next election, at its new ports.
    s.node(2).kill();
    s.node(4).kill();
    await s.until(() => s.status(3)?.mode === undefined);
    s.start(2);
    await s.serving(1, 2, 3);
    expect(await s.reconfig(2, { joiningServers: line(1), leavingServers: "4" })).toEqual([1, 2, 3]);
    await s.until(() => s.status(1)?.mode === "follower");
    expect(await s.writes(1)).toBe(true);
  }));

test("an ensemble shrinks to one member, which moves its own quorum port, and grows again", () =>
  play(
    async (s) => {
      expect(await s.reconfig(3, { leavingServers: "1,2" })).toEqual([3]);
      expect(await s.reconfig(3, { joiningServers: line(3, "2889:3888;2181") })).toEqual([3]);
      await s.until(() => IDS.every((id) => s.status(id)?.currentEpoch === 2 && s.status(id)?.mode !== undefined));
      expect(await s.reconfig(3, { joiningServers: lines(5, 6) })).toEqual([3, 5, 6]);
    },
    ["skipACL=yes", "standaloneEnabled=false"],
  ));

test("an invalid reconfig gets its error code and changes nothing", () =>
  play(async (s) => {
    const { version } = must(s.status(3), "status").ensemble;
    s.node(5).kill();
    s.node(6).kill();
    await s.world.run({ forMs: 3000 });
    expect(await s.reconfig(1, { leavingServers: "1", curConfigId: version + 1 })).toBe(ErrorCode.badVersion);
    expect(await s.reconfig(1, { leavingServers: "1,2" })).toBe(ErrorCode.badArguments);
    expect(await s.reconfig(1, { newMembers: lines(3, 5, 6) })).toBe(ErrorCode.newConfigNoQuorum);
    expect(s.status(3)?.ensemble.version).toBe(version);
    const client = await s.client(1);
    const both = [reconfig(client, { joiningServers: line(4), curConfigId: version }), reconfig(client, {})];
    expect(await s.world.settle(Promise.all(both))).toMatchObject([
      { ok: true },
      { code: ErrorCode.reconfigInProgress },
    ]);
  }));

test("a reconfig needs write permission on the config znode, and a refused one blocks nothing", () =>
  play(async (s) => {
    for (const id of [1, 3]) expect(await s.reconfig(id, { leavingServers: "1" })).toBe(ErrorCode.noAuth);
  }, []));

/** Proposes members 4 to 6 in place of 1 to 3, while only the latter can hear of it. */
async function proposeToOldMembersOnly(s: Scene): Promise<{ isDone: boolean }> {
  const client = await s.client(3);
  s.world.net.partition(
    [1, 2, 3].map((id) => s.node(id)),
    [4, 5, 6].map((id) => s.node(id)),
  );
  const request = { isDone: false };
  void reconfig(client, { newMembers: lines(4, 5, 6) }).then((outcome) => (request.isDone = outcome.ok));
  await s.world.run({ forMs: 500 });
  return request;
}

test("a pending reconfig commits only with a quorum of the new config", () =>
  play(async (s) => {
    const request = await proposeToOldMembersOnly(s);
    expect(request.isDone).toBe(false);
    s.world.net.heal();
    await s.until(() => request.isDone);
  }));

test("a pending reconfig commits only with a quorum of the old config", () =>
  play(async (s) => {
    const client = await s.client(3);
    s.world.net.partition(
      [1, 2].map((id) => s.node(id)),
      [3, 4, 5, 6].map((id) => s.node(id)),
    );
    const request = { isDone: false };
    void reconfig(client, { newMembers: lines(3, 4, 5) }).then(({ ok }) => (request.isDone = ok));
    await s.until(() => s.file(3, NEXT_FILE) !== undefined);
    await s.world.run({ forMs: 500 });
    expect(request.isDone).toBe(false);
    s.world.net.heal();
    await s.until(() => request.isDone);
  }));

test("after a power failure, a pending reconfig needs both quorums, and the next leader completes it", () =>
  play(async (s) => {
    await proposeToOldMembersOnly(s);
    expect(s.file(1, NEXT_FILE)).toContain("server.6=");
    for (const id of IDS) s.node(id).powerLoss();
    s.world.net.heal();
    s.start(1, 2, 3);
    await s.world.run({ forMs: 10_000 });
    expect([1, 2, 3].map((id) => s.status(id)?.mode)).toEqual([undefined, undefined, undefined]);
    s.start(4, 5);
    await s.serving(1, 2, 3, 4, 5);
    expect(idsOf(must(s.status(1), "status").ensemble)).toEqual([4, 5, 6]);
    expect(await s.writes(4)).toBe(true);
  }));

test("a leader that alone knew of a reconfig rejoins the ensemble that discarded it", () =>
  play(async (s) => {
    const client = await s.client(3);
    s.world.net.partition(
      [s.node(3)],
      [1, 2, 4, 5, 6].map((id) => s.node(id)),
    );
    void reconfig(client, { newMembers: lines(3, 4) });
    await s.until(() => s.file(3, NEXT_FILE) !== undefined);
    s.node(3).powerLoss();
    s.node(4).kill();
    await s.until(() => s.status(2)?.mode === "leader");
    s.world.net.heal();
    s.start(3);
    await s.serving(3);
    expect(idsOf(must(s.status(3), "status").ensemble)).toEqual([1, 2, 3]);
    expect(s.file(3, NEXT_FILE)).toBeUndefined();
  }));

test("a member that missed a reconfig learns of it in the election", () =>
  play(async (s) => {
    s.node(1).kill();
    expect(await s.reconfig(2, { newMembers: lines(1, 4, 5) })).toEqual([1, 4, 5]);
    await s.until(() => [4, 5].some((id) => s.status(id)?.mode === "leader"));
    s.node(5).kill();
    s.start(1);
    await s.serving(1);
    expect(await s.writes(1)).toBe(true);
  }));

test("a member that cannot write its config files says so, and runs without reconfig", () =>
  withTripwires(async () => {
    const s = new Scene(["skipACL=yes"]);
    s.node(3).disk.inject = ({ path }) => (path.startsWith(`${CONFIG_FILE}.`) ? "EROFS" : undefined);
    s.start(1, 2);
    await s.serving(1, 2);
    s.start(3);
    await s.serving(3);
    expect(s.node(3).log.lines().join("\n")).toContain(`failed to store the ensemble's config in ${CONFIG_DIRECTORY}`);
    // The others have given their config a version, which must not keep them from following member 3.
    s.node(2).kill();
    await s.until(() => s.status(3)?.mode === "leader");
    expect(await s.reconfig(1, { leavingServers: "2" })).toBe(ErrorCode.reconfigDisabled);
  }));
