import { within } from "../../src/host/wait.ts";
import { toError } from "../../src/lib/error.ts";
import { say } from "../busy/progress.ts";
import { memoryMegabytes } from "../processes.ts";
import { bringBack, type Action } from "./actions.ts";
import type { WideCluster } from "./cluster.ts";
import { loggedIn, type Figures } from "./figures.ts";
import { Operator } from "./operator.ts";

/** Goes through the actions, and on after one that has not finished if the cluster settles again. */
export async function* measureAll(
  cluster: WideCluster,
  actions: readonly Action[],
  limitMs: number,
): AsyncGenerator<readonly [Action, Figures]> {
  await cluster.saveProfiles("first-start");
  await cluster.probe();
  cluster.takeOutput();
  let hasFinished = true;
  for (const action of actions) {
    if (!hasFinished) {
      if (action.isSecondHalf === true) continue;
      await recover(cluster, limitMs);
    }
    const figures = await measure(cluster, action, limitMs);
    yield [action, figures];
    hasFinished = figures.outcome === "finished";
    if (!hasFinished && action.id === "create") return;
  }
}

async function measure(cluster: WideCluster, action: Action, limitMs: number): Promise<Figures> {
  const before = cluster.cpuSeconds();
  const beganMs = performance.now();
  const result = await attempt(cluster, limitMs, async (operator) => ({
    bytes: (await action.run(operator)) ?? undefined,
  }));
  const seconds = (performance.now() - beganMs) / 1000;
  const after = cluster.cpuSeconds();
  const memory = memoryMegabytes(cluster.servers.roots);
  await cluster.probe();
  const logged = loggedIn(cluster.takeOutput(), cluster.running);
  await cluster.saveProfiles(action.id);
  const common = { ...logged, seconds, cpuSeconds: after.total - before.total, memoryMegabytes: memory };
  if (typeof result === "string") return { ...common, outcome: result, controller: undefined, bytes: undefined };

  const usedBy = (broker: number): Figures["controller"] => {
    const pid = cluster.pid(broker);
    return { broker, cpuSeconds: (after.running.get(pid) ?? Number.NaN) - (before.running.get(pid) ?? 0) };
  };
  const broker = await attempt(cluster, limitMs, (operator) => operator.controller());
  return {
    ...common,
    ...result,
    outcome: "finished",
    controller: typeof broker === "string" ? undefined : usedBy(broker),
  };
}

async function recover(cluster: WideCluster, limitMs: number): Promise<void> {
  say("  Waiting for the cluster to settle");
  await cluster.killStopped();
  const result = await attempt(cluster, limitMs, (operator) => bringBack(operator).then(() => true));
  if (result !== true) throw new Error("The cluster has not settled, so the other actions cannot run");
  await cluster.probe();
  const { sessionsLost, demoted } = loggedIn(cluster.takeOutput(), cluster.running);
  say(`  It has settled. Meanwhile, sessions lost: ${sessionsLost}, brokers demoted: ${demoted}`);
}

async function attempt<T extends object | number | boolean>(
  cluster: WideCluster,
  limitMs: number,
  task: (operator: Operator) => Promise<T>,
): Promise<T | "did not finish" | "failed"> {
  const operator = new Operator(cluster, limitMs);
  try {
    return (await within(operator.client.host.timers, limitMs, task(operator))) ?? "did not finish";
  } catch (error) {
    console.error(toError(error).message);
    return "failed";
  } finally {
    await operator.client.close();
  }
}
