import { adminOf } from "../../src/admin/admin.ts";
import { restore } from "../../src/disaster-recovery/restore/restore.ts";
import type { RestoreOptions } from "../../src/disaster-recovery/restore/select/selection.ts";
import { readReservations } from "../../src/disaster-recovery/restore/survey/reservations.ts";
import { isSavedTopic } from "../../src/disaster-recovery/restore/survey/saved-topic.ts";
import type { SimNode } from "../../src/host/sim/node.ts";
import { isOperational, toError } from "../../src/lib/error.ts";
import { toolClient } from "../kafka/transaction-clients.ts";
import { BACKUP } from "../keep-offsets/site.ts";
import { copyDisk, restoreDisk } from "../operators/disk-copy.ts";
import type { MistakenSite } from "./site.ts";

export interface Run {
  readonly machine: SimNode;
  /** What it has printed as its plan. */
  readonly plan: string[];
  isAsking: boolean;
  /** "succeeded", "killed", or else what it has reported. */
  ending: string | undefined;
}

const RUN_MS_MAX = 300_000;

/** Two machines, each with a copy of the backup, that run the same restore. */
export class Operators {
  readonly machines: readonly SimNode[];
  readonly runs: Run[] = [];
  readonly #site: MistakenSite;
  readonly #options: Partial<RestoreOptions>;
  readonly #print: ((line: string) => void) | undefined;

  constructor(site: MistakenSite, options: Partial<RestoreOptions>, print: ((line: string) => void) | undefined) {
    this.#site = site;
    this.#options = options;
    this.#print = print;
    this.machines = ["first", "second"].map((name) => {
      const machine = site.world.addNode(name);
      restoreDisk(machine, copyDisk(site.operator));
      machine.start();
      return machine;
    });
  }

  /** The operator says yes once `answer` resolves. */
  begin(machine: SimNode, answer?: Promise<void>): Run {
    const run: Run = { machine, plan: [], isAsking: false, ending: undefined };
    const name = `restore-${this.runs.push(run)}`;
    const admin = adminOf(toolClient(this.#site.cluster, machine, name), BACKUP.timeoutMs);
    const confirm = async (): Promise<void> => {
      run.isAsking = true;
      await answer;
    };
    const end = (ending: string): void => {
      run.ending = ending;
      this.#print?.(`${name} on ${machine.name}: ${ending}`);
    };
    const replacing = { workingDirectory: "/", confirm };
    restore(admin, { ...BACKUP, ...this.#options, replacing, onPlan: (line) => void run.plan.push(line) }).then(
      ({ problems }) => end(problems[0] ?? "succeeded"),
      (error: unknown) => (isOperational(error) ? end(toError(error).message) : machine.host.fail(toError(error))),
    );
    return run;
  }

  until(isReached: () => boolean): Promise<void> {
    return this.#site.world.run({ until: isReached, withinMs: RUN_MS_MAX });
  }

  /** Counts from when it has made its plan, since nothing changes before. */
  async afterEvents(run: Run, count: number): Promise<void> {
    let events = 0;
    run.machine.afterEvent.push(() => (events += Number(run.plan.length > 0)));
    await this.until(() => events > count || run.ending !== undefined);
    run.machine.afterEvent.pop();
    this.#print?.(`restore-${this.runs.indexOf(run) + 1} has had ${events} events`);
  }

  crash(machine: SimNode, how: "kill" | "powerLoss"): void {
    machine[how]();
    for (const run of this.runs) if (run.machine === machine) run.ending ??= "killed";
    machine.start();
  }

  /** `to` must run no restore. */
  copyFiles(from: SimNode, to: SimNode): void {
    const files = new Map([...copyDisk(from), ...copyDisk(to)].map((entry) => [entry.path, entry]));
    restoreDisk(to, [...files.values()]);
    to.start();
  }

  async awaitEnd(): Promise<void> {
    await this.until(() => this.runs.every(({ ending }) => ending !== undefined));
    // The brokers still carry out a killed run's last requests.
    await this.#site.world.run({ forMs: 500 });
  }

  /** After the deletion, only that one can finish. */
  async machineWithSavedTopic(): Promise<SimNode | undefined> {
    const { world, admin } = this.#site;
    const [reservation] = await world.settle(readReservations(admin, await this.#site.topics()));
    for (const machine of this.machines)
      if (await world.settle(isSavedTopic(machine.host.disk, reservation?.replacement.saved ?? ""))) return machine;
    return undefined;
  }
}
