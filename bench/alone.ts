import process from "node:process";
import type { Case } from "./case.ts";
import { Clusters } from "./clusters.ts";
import { discardAll } from "./contestants/deployment.ts";
import { runCase } from "./harness.ts";
import { aboutThisRun, table } from "./report.ts";
import type { Result } from "./rows.ts";

const say = (line: string): void => console.log(line);

/** Runs cases that have no peer, each on a new cluster, and prints their table. Returns 1 if one fails or misses a limit. */
export async function runAlone(cases: readonly Case[]): Promise<number> {
  const onSignal = (): void => void discardAll().finally(() => process.exit(130));
  process.on("SIGINT", onSignal).on("SIGTERM", onSignal);
  const about = await aboutThisRun();
  const results: Result[] = [];
  for (const each of cases) {
    say(each.title);
    const clusters = new Clusters(each.topology, { casesOf: () => [], warmUpSecondsMax: 0, say });
    const options = { rounds: each.rounds, repeats: 0, hasTime: () => true, profile: false, say };
    results.push(await runCase(each, clusters, { sides: ["odradek"], ...options }));
    await discardAll();
  }
  say(`\n${table({ ...about, minutes: process.uptime() / 60, results })}`);
  return results.some(({ failures, rows }) => failures.length > 0 || rows.some(({ met }) => met === false)) ? 1 : 0;
}
