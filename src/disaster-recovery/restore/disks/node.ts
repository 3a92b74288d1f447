import type { Disk } from "../../../host/disk.ts";
import type { Host } from "../../../host/host.ts";
import { spaceOf } from "../../../host/space-probe.ts";
import { spareBytes } from "../../../kafka/log/files/disk-room.ts";
import { RESTORE_DIRECTORY } from "../../../kafka/log/files/names.ts";
import { must } from "../../../lib/assert.ts";
import { adoptSnapshot, directoriesOf, readSnapshotPart, replaceHistory } from "../../recover/member-disks.ts";
import { surveyDisks, whileLocked, type Server } from "../../recover/server.ts";
import { install } from "./install.ts";
import { fence, namesIn, readUnfinished, seal, stage } from "./staging.ts";
import {
  nextFile,
  type DirectorySurvey,
  type NodeSurvey,
  type RestoreStep,
  type StepBody,
  type StepResult,
} from "./steps.ts";

/** One node's part of a restore. */

export interface RestoreServer extends Server {
  /** Names the file system of a log directory. */
  readonly deviceOf: (path: string) => string;
}

const MEMBER_STEPS: readonly RestoreStep["kind"][] = ["write-metadata", "read-snapshot", "adopt-snapshot"];

/** The directories that a step locks and may change. */
export function directoriesOfStep({ broker, member }: Server, { kind }: RestoreStep): readonly string[] {
  if (kind === "survey") return [];
  return MEMBER_STEPS.includes(kind) ? directoriesOf(must(member, "member")) : must(broker, "broker").config.logDirs;
}

export async function takeStep(
  host: Host,
  server: RestoreServer,
  step: RestoreStep,
  body?: StepBody,
): Promise<StepResult> {
  const { disk } = host;
  const brokerConfig = () => must(server.broker, "broker").config;
  const memberConfig = () => must(server.member, "member");
  const work = async (): Promise<StepResult | void> => {
    switch (step.kind) {
      case "survey":
        return { survey: await surveyNode(host, server, step.selection) };
      case "fence":
        return fence(disk, brokerConfig(), step);
      case "stage":
        return stage(host, brokerConfig(), step, must(body, "the logs"));
      case "seal":
        return seal(disk, brokerConfig(), step);
      case "write-metadata":
        return replaceHistory(host, memberConfig(), step.metadata);
      case "read-snapshot":
        return { base64: (await readSnapshotPart(disk, memberConfig(), step)).toString("base64") };
      case "adopt-snapshot":
        return adoptSnapshot(host, memberConfig(), step.epoch, nextFile(must(body, "the snapshot")));
      case "install":
        return install(disk, brokerConfig().logDirs, step.run);
    }
  };
  try {
    return await whileLocked(disk, directoriesOfStep(server, step), async () => (await work()) ?? {});
  } finally {
    await body?.return();
  }
}

async function surveyNode(host: Host, server: RestoreServer, selection: string): Promise<NodeSurvey> {
  const report = await surveyDisks(host, server);
  if (server.broker === undefined) return { report };
  const { config } = server.broker;
  const storage = {
    rack: config.brokerRack ?? null,
    onePerRack: config.oneReplicaPerRack,
    minInsyncReplicas: config.topicDefaults.minInsyncReplicas,
    offsetsTopicReplicas: Math.max(config.offsetsTopicReplicationFactor, config.offsetsTopicPreferredReplicas),
    directories: await Promise.all(config.logDirs.map((path) => surveyDirectory(host.disk, server, path, selection))),
  };
  return { report, storage };
}

async function surveyDirectory(
  disk: Disk,
  { deviceOf }: RestoreServer,
  path: string,
  selection: string,
): Promise<DirectorySurvey> {
  const names = await namesIn(disk, path);
  // A killed run may have removed its RESTORE_DIRECTORY without a sync. A power loss must not bring that back.
  if (names.length > 0) await disk.syncDirectory(path);
  return {
    path,
    device: deviceOf(path),
    // JSON has no Infinity.
    spareBytes: Math.min(spareBytes(await spaceOf(disk, path)), Number.MAX_SAFE_INTEGER),
    names,
    ...(names.includes(RESTORE_DIRECTORY) && { unfinished: await readUnfinished(disk, path, selection) }),
  };
}
