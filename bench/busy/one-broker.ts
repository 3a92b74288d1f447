import { setTimeout as sleep } from "node:timers/promises";
import { connectAtOnce, fetchBacklog, prepareTopics, underLoad } from "../../test/support/busy/busy-broker.ts";
import { plan } from "../contestants/plan.ts";
import { withCosts } from "../meter.ts";
import { digits } from "../report.ts";
import { quantile } from "../statistics.ts";
import { untilWarm } from "../warm-up.ts";
import { createUser, logInAtOnce, type LogIn, type LoginFigures } from "./logins.ts";
import { say } from "./progress.ts";
import type { Engine } from "./scenario.ts";

const PASSES = 3;

export interface OneBroker extends LoginFigures {
  readonly backlogSeconds: number;
  readonly burstRoundTrips: number;
}

/** Each figure is the median of the passes. */
export async function measureOneBroker(engine: Engine, warmUpSeconds: number): Promise<OneBroker> {
  const broker = await plan(engine, "logins");
  const address = broker.bootstrap;
  try {
    broker.launch();
    await broker.serving();
    await prepareTopics(address);
    const logIn = await createUser(broker);
    // One JVM has the cores to itself, and is warm sooner than a cluster.
    await untilWarm(broker, { min: 0, max: warmUpSeconds / 2 }, () =>
      withCosts(broker, async () => {
        await underLoad(address, () => sleep(2000));
        await pass("Warm-up", address, logIn);
        return {};
      }),
    );
    const passes: OneBroker[] = [];
    while (passes.length < PASSES) passes.push(await pass(`Pass ${passes.length + 1}`, address, logIn));
    const median = (key: keyof OneBroker): number =>
      quantile(
        passes.map((figures) => figures[key]),
        0.5,
      );
    return {
      backlogSeconds: median("backlogSeconds"),
      burstRoundTrips: median("burstRoundTrips"),
      loginSeconds: median("loginSeconds"),
      longestWaitSeconds: median("longestWaitSeconds"),
    };
  } finally {
    await broker.kill();
  }
}

async function pass(title: string, address: string, logIn: LogIn): Promise<OneBroker> {
  const backlog = await fetchBacklog(address);
  const burst = await connectAtOnce(address);
  const logins = await logInAtOnce(address, logIn);
  say(
    `  ${title}: backlog ${digits(backlog.seconds)} s (${digits(backlog.roundTrips)} round trips), ` +
      `connections ${digits(burst.seconds)} s (${digits(burst.roundTrips)} round trips), ` +
      `logins ${digits(logins.loginSeconds)} s, longest wait ${digits(logins.longestWaitSeconds)} s`,
  );
  return { backlogSeconds: backlog.seconds, burstRoundTrips: burst.roundTrips, ...logins };
}
