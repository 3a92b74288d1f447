import type { Case } from "../case.ts";
import { compactionCases } from "./compaction.ts";
import { consumeCases } from "./consume.ts";
import { failoverCases } from "./failover.ts";
import { groupCases } from "./groups.ts";
import { growthCases } from "./growth.ts";
import { javaConsumeCase, javaProduceCase } from "./java.ts";
import { latencyCases } from "./latency.ts";
import { loopCases } from "./loop.ts";
import { partitionsCase } from "./partitions.ts";
import { produceCases } from "./produce.ts";
import { restartCase } from "./restart.ts";
import { aclsCase, tlsConsumeCase, tlsProduceCase, tlsReplicationCase } from "./security.ts";
import { sessionCase } from "./sessions.ts";
import { startCase } from "./start.ts";
import { transactionCases } from "./transactions.ts";
import { zookeeperCases } from "./zookeeper.ts";

/** In the order of the table. The cases of one topology also run in this order. */
export const allCases: readonly Case[] = [
  ...produceCases,
  javaProduceCase,
  tlsProduceCase,
  tlsReplicationCase,
  aclsCase,
  ...transactionCases,
  ...consumeCases,
  javaConsumeCase,
  tlsConsumeCase,
  ...compactionCases,
  ...latencyCases,
  ...groupCases,
  partitionsCase,
  ...growthCases,
  sessionCase,
  ...zookeeperCases,
  ...failoverCases,
  ...loopCases,
  startCase,
  restartCase,
];
