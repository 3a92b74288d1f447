import { replaceFile } from "../../../host/durable-file.ts";
import type { Host } from "../../../host/host.ts";
import { LOSS_EPOCH_STEP, RECOVERY_EPOCH_STEP } from "../../../kafka/protocol/loss-epochs.ts";
import { addAcls, createAclPaths, removeAcls } from "../../../kafka/znodes/acl-operations.ts";
import { aclPath } from "../../../kafka/znodes/acl.ts";
import { raiseLeaderEpochs } from "../../../kafka/znodes/generation.ts";
import { changeConfig } from "../../../kafka/znodes/operations.ts";
import { paths } from "../../../kafka/znodes/paths.ts";
import { encodeRecovery, type RecoveryRecord } from "../../../kafka/znodes/recovery.ts";
import {
  expectCode,
  remove,
  sendOne,
  setData,
  ZkCode,
  type Step,
  type ZkRequest,
  type ZkWrite,
} from "../../../kafka/znodes/requests.ts";
import { decodePartitionState } from "../../../kafka/znodes/topic.ts";
import { ZooKeeperSession } from "../../../kafka/znodes/zookeeper-session.ts";
import { must } from "../../../lib/assert.ts";
import type { BrokerSetup } from "../broker-settings.ts";
import { encodeElection, nameOf, withElections } from "../elections.ts";
import type { Election, Gap, SettingChanges } from "../orders.ts";
import { refusal } from "../report.ts";
import { withKeptKeys } from "../tree/write.ts";
import { readAll, statePath, withSession } from "./session.ts";

/** Changes a running cluster. The znodes that are replaced are first saved in a log directory. */

/** Keeps a multi below jute.maxbuffer. */
const ELECTIONS_AT_ONCE = 500;

/** Also ends the controller's term, since it does not watch the partitions' states. */
export function elect(host: Host, setup: BrokerSetup, elections: readonly Election[]): Promise<void> {
  const affected = elections.flatMap((one) => [paths.topic(one.topic), statePath(one)]);
  return replacing(host, setup, affected, async (zookeeper) => {
    try {
      for (const [topic, own] of Map.groupBy(elections, (one) => one.topic))
        while (own.length > 0) await zookeeper.run(writeElections(topic, own.splice(0, ELECTIONS_AT_ONCE)));
    } finally {
      const depose = remove(paths.controller);
      expectCode(depose, await zookeeper.run(sendOne(depose)), ZkCode.NO_NODE);
    }
  });
}

/** For partitions whose leaders a repair will choose. The step in their epochs makes those look for the gaps. */
export function orderGaps(host: Host, setup: BrokerSetup, gaps: readonly Gap[]): Promise<void> {
  const affected = gaps.flatMap((one) => [paths.topic(one.topic), statePath(one)]);
  return replacing(host, setup, affected, async (zookeeper) => {
    for (const [topic, own] of Map.groupBy(gaps, (one) => one.topic)) await zookeeper.run(writeTopic(topic, own, []));
    const partitions = gaps.map((one) => ({ ...one, latestEpoch: undefined }));
    await zookeeper.run(raiseLeaderEpochs(partitions, RECOVERY_EPOCH_STEP));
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
    await replaceFile(host.disk, directory, name, [Buffer.from(`${JSON.stringify(copy)}\n`)], "private");
    await work(zookeeper);
    return true;
  });
  if (isDone !== true) throw refusal("ZooKeeper has lost its quorum since the plan was made. Run the command again");
}

function* writeElections(topic: string, elections: readonly Election[]): Step<void> {
  const states = Array.from(yield* readAll(elections, statePath), ([one, { data, version }]) => {
    const { leaderEpoch, controllerEpoch } = decodePartitionState(statePath(one), data, version);
    if (leaderEpoch + LOSS_EPOCH_STEP !== one.leaderEpoch) throw changed(nameOf(one));
    return setData(statePath(one), encodeElection(one, controllerEpoch), version);
  });
  yield* writeTopic(topic, elections, states);
}

/** Writes the topic's znode and its partitions' `states` atomically. */
function* writeTopic(topic: string, partitions: readonly Gap[], states: readonly ZkWrite[]): Step<void> {
  const stored = (yield* readAll([topic], paths.topic)).get(topic);
  if (stored === undefined) throw changed(`topic ${topic}`);
  const write = setData(paths.topic(topic), withElections(topic, stored.data, partitions), stored.version);
  const multi: ZkRequest = { op: "multi", ops: [write, ...states] };
  if (expectCode(multi, yield* sendOne(multi), ZkCode.BAD_VERSION).code !== ZkCode.OK) throw changed(`topic ${topic}`);
}

function changed(what: string): Error {
  return refusal(`${what} has changed since the plan was made. Run the command again`);
}
