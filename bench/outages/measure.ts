import { writeFileSync } from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../src/lib/assert.ts";
import { toError } from "../../src/lib/error.ts";
import { Application, APPLICATIONS } from "../../test/support/outages/application.ts";
import { ClientProcess, LIBRARIES, type Library, type Step } from "../../test/support/outages/client-process.ts";
import type { Engine } from "../../test/support/outages/engines.ts";
import { ThreeServers } from "../../test/support/outages/three-servers.ts";
import { Writers, type Probe } from "../../test/support/outages/writers.ts";
import { eventually } from "../../test/support/harness/processes.ts";
import { changesOf, longestWait, outageOf, STABLE_MS, type Changes, type Outage, type Wait } from "./figures.ts";
import { hasApplications, type Row } from "./rows.ts";

export interface Measured extends Outage, Changes {
  readonly watchedSeconds: number;
  /** Whether a broker still named a replaced leader at the end. */
  readonly endsStale: boolean;
  /** By the id of the application, if the row has any. */
  readonly waits: Readonly<Record<string, Record<Step, Wait>>>;
  readonly acknowledged: number;
  readonly missing: number;
}

export type Round = Measured | { readonly failure: string };

export interface Options {
  readonly seconds: number;
  /** Each cluster's logs go to a directory of this name plus its row's id. */
  readonly logs: string | undefined;
  readonly signal: AbortSignal;
}

/** Between probes. A dozen clusters at the faster rates would keep two cores busy. */
const INTERVAL_MS = { first: 100, failing: 200, healthy: 600 } as const;
/** A long outage is measured to this share of its length. */
const RESOLUTION = 0.03;
const STARTS_AT_ONCE = 3;
/** Between the faults of two clusters, so that equal timeouts do not expire together. */
const STAGGER_MS = 700;

/** Gives each row a new cluster. None is started or removed while another is measured. */
export async function measureTogether(
  engine: Engine,
  rows: readonly Row[],
  options: Options,
): Promise<Map<Row, Round>> {
  const rounds = new Map<Row, Round>();
  const clusters = new Map<Row, ThreeServers>();
  const logsOf = (row: Row): string | undefined => options.logs && `${options.logs}-${row.id}`;
  const failed =
    (row: Row) =>
    (error: unknown): undefined =>
      void rounds.set(row, { failure: toError(error).message });
  const waiting = rows.values();
  const processes = new Map<Library, ClientProcess>();
  const applications = new Map<Row, Application[]>();
  const joining: Promise<unknown>[] = [];
  const start = async (): Promise<void> => {
    for (const row of waiting) {
      const servers = await ThreeServers.start(engine, { logs: logsOf(row), signal: options.signal }).catch(
        failed(row),
      );
      if (servers === undefined) continue;
      clusters.set(row, servers);
      const { prepare } = row;
      if (prepare !== undefined)
        joining.push(
          servers
            .roles()
            .then((roles) => prepare(servers, roles))
            .catch(failed(row)),
        );
      if (hasApplications(engine, row))
        joining.push(startApplications(row, servers, processes).then((all) => applications.set(row, all), failed(row)));
    }
  };
  try {
    if (rows.some((row) => hasApplications(engine, row)))
      for (const library of LIBRARIES)
        processes.set(library, await ClientProcess.start(library, options.logs && `${options.logs}-${library}.log`));
    await phase(`${engine}: started ${rows.length} clusters`, Array.from({ length: STARTS_AT_ONCE }, start));
    await Promise.all(joining);
    for (const application of [...applications.values()].flat()) application.sendSteadily();
    const writers = new Map(Array.from(clusters, ([row, servers]) => [row, new Writers(servers)]));
    const forEach = (
      name: string,
      step: (row: Row, servers: ThreeServers, writer: Writers, index: number) => Promise<unknown>,
    ): Promise<void> =>
      phase(
        `${engine}: ${name}`,
        rows.map(async (row, index) => {
          const [servers, writer] = [clusters.get(row), writers.get(row)];
          if (servers !== undefined && writer !== undefined && !rounds.has(row))
            await step(row, servers, writer, index).catch(failed(row));
        }),
      );
    await forEach("warmed up", (_, servers, writer) => warmUp(servers, writer));
    const watched = new Map<Row, Watched>();
    await forEach("measured", async (row, servers, writer, index) => {
      await sleep(index * STAGGER_MS, undefined, { signal: options.signal });
      watched.set(
        row,
        await watch(row, servers, writer, applications.get(row) ?? [], { ...options, logs: logsOf(row) }),
      );
    });
    await forEach("read back", async (row, servers, writer) => {
      await servers.heal();
      const counts = await Promise.all([writer, ...(applications.get(row) ?? [])].map((each) => each.readBack()));
      rounds.set(row, {
        ...must(watched.get(row), "the figures"),
        acknowledged: counts.reduce((sum, { acknowledged }) => sum + acknowledged, 0),
        missing: counts.reduce((sum, { missing }) => sum + missing, 0),
      });
    });
    return rounds;
  } finally {
    // First, so that no client calls an address whose network is gone.
    await Promise.all(Array.from(processes.values(), (each) => each.stop()));
    await Promise.all(Array.from(clusters.values(), (servers) => servers.remove()));
  }
}

/** The server that will fail coordinates their groups, which is the worst case. */
async function startApplications(
  row: Row,
  servers: ThreeServers,
  processes: ReadonlyMap<Library, ClientProcess>,
): Promise<Application[]> {
  const { controller, plain } = await servers.roles();
  const failing = row.hitsController === true ? controller : plain;
  return Promise.all(
    APPLICATIONS.map((kind) =>
      Application.start(kind, must(processes.get(kind.library), "the process"), servers, failing),
    ),
  );
}

/** Prints the machine's load, which shows whether the clusters got in each other's way. */
async function phase(name: string, tasks: readonly Promise<void>[]): Promise<void> {
  // The idle time leaves out waits for I/O, which a slow disk causes all the time.
  const busyMs = (): number =>
    cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0) / cpus().length;
  const [began, busy] = [performance.now(), busyMs()];
  await Promise.all(tasks);
  const ms = performance.now() - began;
  const idle = Math.max(0, 1 - (busyMs() - busy) / ms);
  console.log(`${name} in ${Math.round(ms / 1000)} s, with the machine ${Math.round(100 * idle)} % idle`);
}

export async function warmUp({ signal }: ThreeServers, writers: Writers): Promise<void> {
  let successes = 0;
  await eventually("ten probes succeed before the fault", async () => {
    signal.throwIfAborted();
    return (await writers.probe()).doneMs !== undefined && ++successes === 10;
  });
}

type Watched = Omit<Measured, "acknowledged" | "missing">;

async function watch(
  row: Row,
  servers: ThreeServers,
  writers: Writers,
  applications: readonly Application[],
  { seconds, logs, signal }: Options,
): Promise<Watched> {
  const watchedSeconds = Math.min(seconds, row.aloneSeconds ?? seconds);
  const roles = await servers.roles();
  const before = await writers.probe();
  await row.inject?.(servers, roles);
  const faultMs = performance.now();
  for (const application of applications) application.sendToAll();
  const heading =
    `${row.id} at ${new Date().toISOString()}: ` +
    `controller ${roles.controller}, plain server ${roles.plain}, brokers ${servers.bootstrap}`;
  console.log(`  ${heading}`);
  const probe = async (): Promise<Probe[]> => {
    let intervalMs: number = INTERVAL_MS.failing;
    const record = (finished: Probe): Probe => {
      intervalMs = finished.doneMs === undefined ? INTERVAL_MS.failing : INTERVAL_MS.healthy;
      return finished;
    };
    const started: Promise<Probe>[] = [];
    for (let ms = 0; ms < watchedSeconds * 1000 + STABLE_MS; ms = performance.now() - faultMs) {
      started.push(writers.probe().then(record));
      const scaledMs = Math.min(ms * RESOLUTION, INTERVAL_MS.healthy);
      await sleep(ms < 1000 ? INTERVAL_MS.first : Math.max(intervalMs, scaledMs), undefined, { signal });
    }
    return Promise.all(started);
  };
  const [probes] = await Promise.all([probe(), row.disturb?.(servers, roles, watchedSeconds)]);
  if (logs !== undefined)
    writeFileSync(join(logs, "probes.log"), [heading, ...probes.map((each) => describe(each, faultMs)), ""].join("\n"));
  const endsStale = probes.slice(-5).every(({ hasStaleView }) => hasStaleView);
  const wait = (application: Application, step: Step): Wait =>
    longestWait(application.records(), step, faultMs, performance.now());
  const waits = Object.fromEntries(
    applications.map((each) => [each.id, { write: wait(each, "write"), read: wait(each, "read") }]),
  );
  return { watchedSeconds, endsStale, waits, ...outageOf(probes, faultMs), ...changesOf([before, ...probes]) };
}

/** With each broker's view: the controller, then LEADER:ISR of each partition. */
function describe({ startMs, doneMs, views }: Probe, faultMs: number): string {
  const states = views.map((view) => {
    const partitions = view?.topics[0]?.partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex) ?? [];
    return [
      view?.controllerId ?? "no response",
      ...partitions.map(({ leaderId, isrNodes }) => `${leaderId}:${isrNodes.join("")}`),
    ].join(" ");
  });
  return [
    `${((startMs - faultMs) / 1000).toFixed(1)} s`,
    doneMs === undefined ? "failed" : `${Math.round(doneMs - startMs)} ms`,
    ...states,
  ].join(" | ");
}
