import { must } from "../../lib/assert.ts";
import { decodeJson, encodeJson } from "./json.ts";
import { paths } from "./paths.ts";
import { expectCode, getData, sendAfterSync, ZkCode, type Step } from "./requests.ts";

/** What the last `odradek recover` that replaced ZooKeeper's data has left for the brokers and for its next run. */
export interface RecoveryRecord {
  readonly recoveredMs: number;
  /** The time of the newest source of configs, users, ACLs and quotas that it had; 0 without any. */
  readonly settingsMs: number;
  /** For each broker that was given up, the generation at which its replacement starts. */
  readonly givenUp: Readonly<Record<string, number>>;
}

/** Whether a log directory with this generation is one that the recovery took for lost. */
export function isGivenUp(recovery: RecoveryRecord | undefined, brokerId: number, generation: number): boolean {
  const replacementStartsAt = recovery?.givenUp[brokerId] ?? 0;
  // An empty directory has no generation, and neither has one of Apache Kafka.
  return generation > 0 && generation < replacementStartsAt;
}

export function encodeRecovery({ recoveredMs, settingsMs, givenUp }: RecoveryRecord): Buffer {
  return encodeJson({
    version: 1,
    recovered_at: new Date(recoveredMs).toISOString(),
    settings_as_of: new Date(settingsMs).toISOString(),
    given_up: givenUp,
  });
}

/** Throws ERR_ZNODE. */
export function decodeRecovery(data: Buffer | null): RecoveryRecord {
  const json = decodeJson(paths.recovery, data);
  const givenUp = json.object("given_up");
  return {
    recoveredMs: json.time("recovered_at"),
    settingsMs: json.time("settings_as_of"),
    givenUp: Object.fromEntries(givenUp.keys().map((id) => [id, givenUp.int(id)])),
  };
}

/** Undefined if the cluster was never recovered. Throws ERR_ZNODE. */
export function* readRecovery(): Step<RecoveryRecord | undefined> {
  const read = getData(paths.recovery);
  const [reply] = yield* sendAfterSync([read]);
  const { code, data } = expectCode(read, must(reply, "reply"), ZkCode.NO_NODE);
  return code === ZkCode.NO_NODE ? undefined : decodeRecovery(data);
}
