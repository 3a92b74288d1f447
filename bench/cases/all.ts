import type { Case } from "../case.ts";
import { operationToolCases } from "../tools/operations.ts";
import { recordToolCases } from "../tools/records.ts";
import { backupCase } from "./backup.ts";
import { compactionCase, manyKeysCase } from "./compaction.ts";
import { consumeCases } from "./consume.ts";
import { failoverCase } from "./failover.ts";
import { kitCases } from "./kit.ts";
import { largeGroupCase } from "./large-group.ts";
import { latencyCases } from "./latency.ts";
import { loopCases } from "./loop.ts";
import { manyPartitionsCase } from "./many-partitions.ts";
import { memoryCase } from "./memory.ts";
import { produceCases } from "./produce.ts";
import { pythonCase } from "./python.ts";
import { queueCases } from "./queues.ts";
import { registryCase } from "./registry.ts";
import { repairCase } from "./repair.ts";
import { restartCase } from "./restart.ts";
import { securityCases } from "./security.ts";
import { sessionCase } from "./sessions.ts";
import { startCase } from "./start.ts";
import { steadyCases } from "./steady.ts";
import { sustainedCase } from "./sustained.ts";
import { transactionsCase } from "./transactions.ts";
import { twoBrokersCases } from "./two-brokers.ts";
import { upCases } from "./up.ts";
import { wakeUpCases } from "./wake-ups.ts";
import { worstRequestsCase } from "./worst-requests.ts";
import { zookeeperCases } from "./zookeeper.ts";

/** In the order of the table and of the run. Cases that create thousands of files come late, because they slow ext4. */
export const allCases: readonly Case[] = [
  ...produceCases,
  ...consumeCases,
  ...latencyCases,
  sustainedCase,
  ...securityCases,
  transactionsCase,
  ...steadyCases,
  ...queueCases,
  ...twoBrokersCases,
  ...zookeeperCases,
  failoverCase,
  repairCase,
  backupCase,
  registryCase,
  ...loopCases,
  memoryCase,
  ...kitCases,
  pythonCase,
  ...upCases,
  startCase,
  compactionCase,
  manyKeysCase,
  ...recordToolCases,
  ...operationToolCases,
  ...wakeUpCases,
  manyPartitionsCase,
  sessionCase,
  largeGroupCase,
  worstRequestsCase,
  restartCase,
];
