import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../src/lib/assert.ts";
import { eventually } from "../support/harness/processes.ts";
import type { Admin } from "./admin.ts";
import type { Clients } from "./clients.ts";
import type { OutageStep, Stream, Topic } from "./history.ts";
import { checkpointedOffset } from "./log-files.ts";
import { inFlightMax } from "./model.ts";
import type { Servers } from "./servers.ts";
import { Unavailable, type Report } from "./workload.ts";

/** Either engine has reacted by then. The slowest reaction takes 1.5 times replica.lag.time.max.ms. */
const FAULT_MS = 16_000;
/** Ours is longer, so that a topic that recovers near the end of Apache's does not decide a run. */
const PROBE_MS = { apache: 5000, odradek: 15_000 };
const HEALTHY_MS_MAX = 45_000;

/** Carries out the steps of an outage on one cluster. */
export class Outage {
  readonly #servers: Servers;
  readonly #clients: Clients;
  readonly #admin: Admin;
  readonly #report: Report;
  readonly #streams: (Stream & { readonly acknowledged: number[] })[] = [];
  readonly #cures: (() => Promise<void>)[] = [];
  /** The last records that a leader acknowledged before a pause. Its followers may not have copied them. */
  readonly #beforePause = new Set<number>();

  constructor(servers: Servers, clients: Clients, admin: Admin, report: Report) {
    this.#servers = servers;
    this.#clients = clients;
    this.#admin = admin;
    this.#report = report;
  }

  async perform(step: OutageStep): Promise<void> {
    const { network, member } = this.#servers;
    switch (step.kind) {
      case "place":
        return this.#place(step);
      case "startWriters":
        return this.#startWriters();
      case "cutLink":
        await network.drop(step.ends[0], step.ends[1]);
        return network.drop(step.ends[1], step.ends[0]);
      case "fill":
        return this.#fill(step.servers);
      case "stopZooKeeper":
        this.#cures.push(() => member.start());
        await network.dropNewConnections();
        return member.kill();
      case "blackout":
        return this.#blackout(step.flushed, step.exposed);
      case "resumeWriters":
        return this.#clients.startWriters(this.#streams);
      case "pauseLeader":
        return this.#pauseLeader(step.topic, step.seconds);
      case "probe":
        return this.#probe(step.topics);
      case "heal":
        await network.heal();
        for (const cure of this.#cures.splice(0)) await cure();
        return;
      case "audit":
        return this.#audit(step.orphaned);
    }
  }

  get #topics(): Topic[] {
    return this.#streams.map(({ topic }) => topic);
  }

  #placesOf({ replicas, directories }: Stream): { id: number; logDir: string }[] {
    return replicas.map((id, at) => ({
      id,
      logDir: must(this.#servers.logDirs(id)[must(directories[at], "index")], "log directory"),
    }));
  }

  async #place(stream: Stream): Promise<void> {
    const { topic, replicas, minIsr } = stream;
    this.#streams.push({ ...stream, acknowledged: [] });
    for (const { id, logDir } of this.#placesOf(stream)) await this.#admin.preferDirectory(topic, id, logDir);
    await this.#admin.create(topic, replicas, { "min.insync.replicas": String(minIsr) });
    for (const { logDir } of this.#placesOf(stream))
      await eventually(`${topic} is in ${logDir}`, () => existsSync(join(logDir, `${topic}-0`)));
  }

  /** Both twins meet the fault in the same state: the planned roles, every follower fetching, and some records on disk. */
  async #startWriters(): Promise<void> {
    const { cluster, layout } = this.#servers;
    await this.#admin.awaitFullIsrs();
    await this.#clients.startWriters(this.#streams);
    await this.#stopWriters();
    await this.#servers.sync();
    await this.#clients.startWriters(this.#streams);
    await this.#awaitWrites();
    if ((await cluster.controller()) !== layout.controller) throw new Error("the controller moved before the fault");
    for (const { topic, replicas } of this.#streams)
      if ((await this.#admin.leaderOf(topic)) !== replicas[0]) throw new Error(`${topic} moved before the fault`);
  }

  async #awaitWrites(): Promise<void> {
    const stuck = await this.#clients.stuckWriters(this.#topics, HEALTHY_MS_MAX);
    if (stuck.length > 0) throw new Unavailable("takes no records", stuck);
  }

  /** The `exposed` topics need not keep what these writers wrote. */
  async #stopWriters(exposed: readonly Topic[] = []): Promise<void> {
    await this.#awaitWrites();
    const ids = await this.#clients.stopWriters();
    for (const { topic, acknowledged } of this.#streams)
      if (!exposed.includes(topic)) acknowledged.push(...must(ids[topic], topic));
  }

  async #fill(ids: readonly number[]): Promise<void> {
    const disks = ids.map((id) => must(this.#servers.disks(id)[0], "disk"));
    await Promise.all(disks.map((disk) => disk.fill()));
    this.#cures.push(async () => {
      for (const disk of disks) disk.free();
      if (this.#servers.kind === "odradek") return;
      // Apache's broker keeps the directory offline until it restarts.
      await this.#servers.stop(ids, "SIGTERM");
      await this.#servers.start(ids);
    });
  }

  /** The writers stop first, so that every replica that loses records knows it from its checkpoint. */
  async #blackout(flushed: readonly number[], exposed: readonly Topic[]): Promise<void> {
    const { servers } = this.#servers.layout;
    await this.#stopWriters(exposed);
    const ends = await this.#admin.ends(this.#topics);
    for (const stream of this.#streams) {
      for (const { id, logDir } of this.#placesOf(stream))
        await eventually(
          `broker ${id} saves its high watermarks`,
          () => checkpointedOffset(logDir, "replication", stream.topic) >= must(ends[stream.topic], "end"),
        );
    }
    for (const id of servers)
      for (const disk of this.#servers.disks(id)) await (flushed.includes(id) ? disk.sync() : disk.syncNames());
    await this.#servers.cutPower(servers);
  }

  async #pauseLeader(topic: Topic, seconds: number): Promise<void> {
    const leader = this.#servers.cluster.broker(await this.#admin.leaderOf(topic));
    leader.pause();
    // By then the writers have read its last responses, and no other broker has taken over.
    await sleep(2000);
    for (const id of await this.#clients.lastAcknowledged()) this.#beforePause.add(id);
    await sleep(seconds * 1000 - 2000);
    leader.resume();
    await this.#awaitWrites();
  }

  async #probe(topics: readonly Topic[]): Promise<void> {
    const { cluster, kind } = this.#servers;
    await sleep(FAULT_MS);
    for (const topic of await this.#clients.stuckWriters(topics, PROBE_MS[kind])) {
      const [layout] = await cluster.layout(must(cluster.others()[0], "broker"), topic);
      this.#report({ problem: `${topic} takes no records during the fault`, detail: JSON.stringify(layout) });
    }
  }

  async #audit(orphaned: readonly Topic[]): Promise<void> {
    await this.#stopWriters();
    const results = await this.#clients.read(await this.#admin.ends(this.#topics));
    const acks1 = { acknowledged: 0, lost: 0 };
    for (const stream of this.#streams) {
      const { topic, acknowledged } = stream;
      const { records, reachedEnd } = must(results[topic], topic);
      if (!reachedEnd) throw new Unavailable("cannot be read to its end", [topic]);
      const served = new Set(records.map(({ id }) => id));
      const lost = acknowledged.filter((id) => !served.has(id));
      if (stream.acks === "1") {
        acks1.acknowledged += acknowledged.length;
        acks1.lost += lost.length;
      }
      const ids = inFlightMax(stream) > 0 ? lost.filter((id) => !this.#beforePause.has(id)) : lost;
      // How many Apache loses depends on timing, so we are held to its best case.
      if (ids.length > (orphaned.includes(topic) ? inFlightMax(stream) : 0))
        this.#report({ problem: `${topic} lacks acknowledged records`, ids, isInexcusable: true });
    }
    console.info(`${this.#servers.kind} lost ${acks1.lost} of ${acks1.acknowledged} acks=1 records`);
  }
}
