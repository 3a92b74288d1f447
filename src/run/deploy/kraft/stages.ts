import { must } from "../../../lib/assert.ts";
import { MIGRATION_STAGES, type ClusterSpec, type KraftSpec, type MigrationStage } from "../cluster-file/spec.ts";
import type { Stage } from "../plan/stages.ts";
import type { Step } from "../plan/steps.ts";
import type { SiteFacts } from "../survey/facts.ts";
import { planCarryOver, planSaving, type WaitingGroups } from "./groups/plan.ts";
import { progressOf, type Progress } from "./progress.ts";
import { withMembers } from "./settings.ts";
import { BRIDGE, levelOf, versionOfLevel, type MetadataVersion } from "./versions.ts";

const TITLES: Readonly<Record<MigrationStage, string>> = {
  controllers: "start the KRaft controllers beside ZooKeeper",
  copy: "connect the brokers to the controllers, which then copy the metadata",
  brokers: "restart the brokers without ZooKeeper",
  finish: "end the migration",
};

/** The version to which this deploy raises metadata.version. A new cluster is formatted with it instead. */
export function raisedVersion({ kraft }: ClusterSpec, progress: Progress): MetadataVersion | undefined {
  const wanted = kraft?.metadataVersion;
  if (wanted === undefined || progress.brokers.length === 0) return undefined;
  return levelOf(wanted) > (progress.metadataLevel ?? levelOf(BRIDGE)) ? wanted : undefined;
}

/**
 * Adds what KRaft needs to the stages of a deploy, of which there is at least one. `newClusterId` is for a cluster
 * without data. Preflight has seen to it that a migration does not meet another change of several stages.
 */
export function withKraft(
  stages: readonly Stage[],
  survey: SiteFacts,
  newClusterId: string,
  waiting: WaitingGroups,
): Stage[] {
  const last = must(stages.at(-1), "stage");
  const { spec } = last;
  if (spec.kraft === undefined) return [...stages];
  const progress = progressOf(spec, survey);
  const { migration, metadataLevel, brokers } = progress;
  const present = migration === undefined ? metadataLevel && versionOfLevel(metadataLevel) : BRIDGE;
  const kraft: KraftSpec = {
    ...spec.kraft,
    format: {
      clusterId: progress.clusterId ?? newClusterId,
      isNewQuorum: !progress.usesQuorum,
      version: brokers.length === 0 ? spec.kraft.metadataVersion : present || undefined,
    },
  };
  if (migration === undefined) {
    const version = raisedVersion(spec, progress);
    const raise: Step[] = version === undefined ? [] : [{ kind: "quorum", action: { name: "raise-version", version } }];
    const final = [...raise, ...planCarryOver(spec, progress, waiting)];
    return stages.map((stage) => ({
      ...stage,
      spec: { ...stage.spec, kraft },
      after: [...(stage.after ?? []), ...(stage === last ? final : [])],
    }));
  }
  const after: Partial<Record<MigrationStage, Step[]>> = {
    controllers: planSaving(waiting),
    copy: [{ kind: "quorum", action: { name: "await-copy" } }],
  };
  const migrating = MIGRATION_STAGES.slice(MIGRATION_STAGES.indexOf(migration)).map((name): Stage => ({
    ...last,
    title: TITLES[name],
    spec: { ...withMembers(spec), kraft: { ...kraft, migration: name } },
    after: after[name] ?? [],
  }));
  return [...migrating, { ...last, title: "remove ZooKeeper", spec: { ...spec, kraft } }];
}
