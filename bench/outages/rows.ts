import { setTimeout as sleep } from "node:timers/promises";
import type { Engine } from "../../test/support/outages/engines.ts";
import { FAULTS, type Fault } from "../../test/support/outages/faults.ts";
import { SERVERS, type Roles, type ThreeServers } from "../../test/support/outages/three-servers.ts";
import { eventually } from "../../test/support/harness/processes.ts";
import { drive } from "../drivers/run.ts";
import { fillSegment, killWithFollowerAhead } from "./full-segment.ts";

export interface Row {
  readonly id: string;
  readonly title: string;
  /** Writes data before the probes start. Such a row has no applications. */
  readonly prepare?: (servers: ThreeServers, roles: Roles) => Promise<void>;
  /** Resolves when the fault is in place, which starts the clock. */
  readonly inject?: Fault["inject"];
  readonly hitsController?: boolean;
  /** Runs beside the probes. Such a row counts failovers, for Odradek only. */
  readonly disturb?: (servers: ThreeServers, roles: Roles, seconds: number) => Promise<unknown>;
  /** Needs the whole machine, for at most so many seconds. */
  readonly aloneSeconds?: number;
}

/** Applications on every cluster of cold JVMs would overload the machine, so of Apache's sides only KRaft has them. */
export function hasApplications(engine: Engine, { id, inject, prepare }: Row): boolean {
  if (prepare !== undefined) return false;
  const isOurs = engine === "odradek" || engine === "guide";
  return isOurs ? inject !== undefined : engine === "kraft" && (id === "power" || id === "power-controller");
}

/** Of 1 KB each, which leaves room on the disks. */
const LOAD_RECORDS_MAX = 5_000_000;

const FULL_SEGMENT: Row = {
  id: "full-segment",
  title: "loses its broker's process, and a follower truncates a full segment",
  aloneSeconds: 40,
  prepare: fillSegment,
  inject: killWithFollowerAhead,
};

export const ROWS: readonly Row[] = [
  ...Object.entries(FAULTS).map(([id, fault]) => ({ id, ...fault })),
  FULL_SEGMENT,
  {
    id: "load",
    title: "Produce at full speed",
    aloneSeconds: 20,
    disturb: async (servers, _, seconds) => {
      const [bootstrap, topic] = [servers.bootstrap, "load"];
      await servers.createTopic(topic);
      await eventually("the topic takes a record", () =>
        drive("replay", { op: "produce", bootstrap, topic, records: 1 }).catch(() => servers.signal.throwIfAborted()),
      );
      await drive("replay", { op: "produce", bootstrap, topic, seconds, records: LOAD_RECORDS_MAX });
    },
  },
  {
    id: "pauses",
    title: "Every 5 s, the next server pauses for 2 s",
    disturb: async (servers, _, seconds) => {
      for (let turn = 0; turn < Math.floor(seconds / 5); turn++) {
        const services = servers.services((turn % SERVERS.length) + 1);
        for (const service of services) service.signal("SIGSTOP");
        await sleep(2000);
        for (const service of services) service.signal("SIGCONT");
        await sleep(3000, undefined, { signal: servers.signal });
      }
    },
  },
  {
    id: "delay",
    title: "100 ms of delay each way between all servers",
    disturb: ({ network }) => Promise.all(SERVERS.map((id) => network.delay(id, 100))),
  },
  {
    id: "flapping",
    title: "The first controller's link is down for 8 s of every 12 s",
    disturb: async ({ network, signal }, { controller }, seconds) => {
      for (let turn = 0; turn < Math.floor(seconds / 12); turn++) {
        await network.isolate(controller);
        await sleep(8000, undefined, { signal });
        await network.heal();
        await sleep(4000, undefined, { signal });
      }
    },
  },
];

export const PUBLISHED_ROWS: readonly Row[] = ROWS.filter((row) => row !== FULL_SEGMENT);

/** The rows whose clusters run at the same time. */
export function groupsOf(rows: readonly Row[], size: number): Row[][] {
  const shared = rows.filter(({ aloneSeconds }) => aloneSeconds === undefined);
  return [
    ...Array.from({ length: Math.ceil(shared.length / size) }, (_, at) => shared.slice(at * size, (at + 1) * size)),
    ...rows.filter((row) => !shared.includes(row)).map((row) => [row]),
  ];
}
