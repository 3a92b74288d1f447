import { drawYear, runBackupYear, YEAR_KINDS } from "./backup-year.ts";
import { runBackups } from "./backups.ts";
import { runCluster } from "./cluster.ts";
import { runEnsemble } from "./ensemble.ts";
import { runGroups } from "./groups.ts";
import type { WorldDefinition } from "./seed-runner.ts";
import { draw as drawCluster } from "./kafka/draw.ts";
import * as broker from "./kafka/faults.ts";
import { drawGroups } from "./kafka/group-draw.ts";
import { drawRounds, FAULT_KINDS } from "./nodes-draw.ts";
import { runNodes } from "./nodes.ts";
import { drawOperations, OPERATION_KINDS, runOperators } from "./operators.ts";
import { drawOutages, OUTAGE_KINDS, runOutages } from "./outages.ts";
import { runQueues } from "./queues.ts";
import { drawQueues } from "./queues/draw.ts";
import { drawMistakes, MISTAKE_KINDS, runRecoveries } from "./recoveries.ts";
import { drawMishaps, MISHAP_KINDS, runRestores } from "./restores.ts";
import { runStandby } from "./standby.ts";
import { drawStandby, STANDBY_KINDS } from "./standby/draw.ts";
import { runTwins } from "./twins.ts";
import { drawFaults, TWIN_KINDS } from "./twins/draw.ts";
import { draw as drawEnsemble } from "./zookeeper/draw.ts";
import * as member from "./zookeeper/faults.ts";

/** What `npm run sim` can run, by name. */
export const WORLDS: ReadonlyMap<string, WorldDefinition> = new Map([
  [
    "nodes",
    defineWorld({ kinds: FAULT_KINDS, run: runNodes, plan: (seed, minutes) => drawRounds(seed, minutes).flat() }),
  ],
  ["cluster", defineWorld({ kinds: broker.FAULT_KINDS, run: runCluster, plan: (seed) => drawCluster(seed).plan })],
  ["groups", defineWorld({ kinds: broker.FAULT_KINDS, run: runGroups, plan: (seed) => drawGroups(seed).plan })],
  ["queues", defineWorld({ kinds: broker.FAULT_KINDS, run: runQueues, plan: (seed) => drawQueues(seed).plan })],
  ["backups", defineWorld({ kinds: broker.FAULT_KINDS, run: runBackups, plan: (seed) => drawGroups(seed).plan })],
  ["backup-year", defineWorld({ kinds: YEAR_KINDS, run: runBackupYear, plan: drawYear })],
  ["ensemble", defineWorld({ kinds: member.FAULT_KINDS, run: runEnsemble, plan: (seed) => drawEnsemble(seed).plan })],
  ["operators", defineWorld({ kinds: OPERATION_KINDS, run: runOperators, plan: drawOperations })],
  ["outages", defineWorld({ kinds: OUTAGE_KINDS, run: runOutages, plan: drawOutages })],
  ["recoveries", defineWorld({ kinds: MISTAKE_KINDS, run: runRecoveries, plan: drawMistakes })],
  ["restores", defineWorld({ kinds: MISHAP_KINDS, run: runRestores, plan: drawMishaps })],
  ["standby", defineWorld({ kinds: STANDBY_KINDS, run: runStandby, plan: (seed) => drawStandby(seed).plan })],
  ["twins", defineWorld({ kinds: TWIN_KINDS, run: runTwins, plan: drawFaults })],
]);

function defineWorld<Kind extends string>(of: WorldDefinition<Kind>): WorldDefinition {
  return {
    ...of,
    run: (seed, { without, ...options }) =>
      of.run(seed, { ...options, ...(without && { without: of.kinds.filter((kind) => without.includes(kind)) }) }),
  };
}
