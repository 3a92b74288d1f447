import { replaceTextFile } from "../../../host/durable-file.ts";
import type { Host } from "../../../host/host.ts";
import { addAcls, createAclPaths, removeAcls } from "../../../kafka/znodes/acl-operations.ts";
import { aclPath } from "../../../kafka/znodes/acl.ts";
import { lossPath } from "../../../kafka/znodes/loss.ts";
import { changeConfig } from "../../../kafka/znodes/operations.ts";
import { paths } from "../../../kafka/znodes/paths.ts";
import { encodeRecovery, type RecoveryRecord } from "../../../kafka/znodes/recovery.ts";
import { expectCode, sendOne, setData, type Step } from "../../../kafka/znodes/requests.ts";
import { ZooKeeperSession } from "../../../kafka/znodes/zookeeper-session.ts";
import { must } from "../../../lib/assert.ts";
import type { BrokerSetup } from "../broker-settings.ts";
import type { Consents, SettingChanges } from "../orders.ts";
import { refusal } from "../report.ts";
import { withKeptKeys } from "../tree/write.ts";
import { recordLosses } from "./record-losses.ts";
import { readAll, statePath, withSession } from "./session.ts";
import { throughZooKeeper } from "./through-zookeeper.ts";

/** Changes a running cluster. The znodes that are replaced are first saved in a log directory. */

export function recordLossesHere(host: Host, setup: BrokerSetup, consents: Consents): Promise<void> {
  const affected = consents.losses.flatMap((at) => [paths.topic(at.topic), statePath(at), lossPath(at)]);
  return replacing(host, setup, affected, async (zookeeper) => {
    await throughZooKeeper(host, setup, zookeeper, (cluster) => recordLosses(cluster, consents));
  });
}

/** The record is written last, so that the next run repeats an interrupted one. */
export function changeSettings(
  host: Host,
  setup: BrokerSetup,
  changes: SettingChanges,
  recovery: RecoveryRecord,
): Promise<void> {
  const affected = [
    ...changes.configs.map(({ entity }) => paths.config(entity.type, entity.name)),
    ...changes.removedAcls.map(aclPath),
  ];
  return replacing(host, setup, affected, async (zookeeper) => {
    for (const { entity, values, keptKeys } of changes.configs)
      await zookeeper.run(
        changeConfig(entity, (stored) => withKeptKeys(new Map(Object.entries(values)), stored(), keptKeys)),
      );
    await zookeeper.run(writeAcls(changes));
    const write = setData(paths.recovery, encodeRecovery(recovery));
    expectCode(write, await zookeeper.run(sendOne(write)));
  });
}

/** Adds before it removes: a resource without any ACL may be open to everyone. */
function* writeAcls({ addedAcls, removedAcls }: SettingChanges): Step<void> {
  if (addedAcls.length + removedAcls.length === 0) return;
  yield* createAclPaths();
  for (const error of yield* addAcls(addedAcls)) if (error !== undefined) throw error;
  for (const { error } of yield* removeAcls(removedAcls)) if (error !== undefined) throw error;
}

async function replacing(
  host: Host,
  setup: BrokerSetup,
  affected: readonly string[],
  work: (zookeeper: ZooKeeperSession) => Promise<void>,
): Promise<void> {
  const isDone = await withSession(host, setup, async (zookeeper) => {
    const before = await zookeeper.run(readAll([...new Set(affected)], (path) => path));
    const copy = Object.fromEntries(Array.from(before, ([path, { data }]) => [path, data?.toString()]));
    const name = `znodes.before-${Math.floor(host.clock.wallMs())}.json`;
    const directory = must(setup.config.logDirs[0], "log directory");
    await replaceTextFile(host.disk, directory, name, `${JSON.stringify(copy)}\n`, "private");
    await work(zookeeper);
    return true;
  });
  if (isDone !== true) throw refusal("ZooKeeper has lost its quorum since the plan was made. Run the command again");
}
