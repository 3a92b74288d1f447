import type { Admin } from "../../../admin/admin.ts";
import { readSettings, type TopicSettings } from "../../backup/cluster-reads.ts";
import type { Configs } from "../../backup/topic-configs.ts";
import { REQUESTS_AT_ONCE, type Transfer } from "../../backup/transfer.ts";
import type { ConfigChange } from "../../../kafka/client/admin/cluster-admin.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { must } from "../../../lib/assert.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { ignoreCodes, OperationalError } from "../../../lib/error.ts";
import { configsGroupOf, unfinishedBy } from "../../../kafka/marks/marks.ts";
import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { configWarnings, keptConfigs, otherDefaults } from "../plan/config-warnings.ts";
import { stepsOf, type StepOf } from "../plan/actions.ts";
import { requireDone, type Sending } from "./settings.ts";

type Finish = StepOf<"finish-topic">;
type Settings = ReadonlyMap<string, TopicSettings>;

/** Gives the topics their own configs, and warns of what those will do. Only now do the cluster's defaults show. */
export async function finishTopics(sending: Sending): Promise<void> {
  const { transfer, plan, manifest } = sending;
  const { admin } = transfer;
  const steps = stepsOf(plan, "finish-topic");
  const current = await readSettings(admin, steps.map(topicOf));
  // Another run may have finished a topic, or the operator may have given it up.
  const marked = steps.filter((step) => markOf(current, step) !== undefined);
  await forEach(marked, REQUESTS_AT_ONCE, (step) => setOwnConfigs(admin, step, settingsIn(current, step).overrides));
  const final = await awaitMarks(transfer, marked, "removed");
  const saved = marked
    .filter(({ mark }) => mark === "existing")
    .map((step) => ({ topic: topicOf(step), partition: 0 }));
  if (saved.length > 0) await forget(admin, configsGroupOf(manifest), saved).catch(ignoreCodes("GROUP_ID_NOT_FOUND"));
  for (const step of marked) warnOfConfigs(sending, step, step.mark, settingsIn(final, step));
}

export async function warnOfOpened(sending: Sending, steps: readonly StepOf<"copy-topic">[]): Promise<void> {
  const final = await readSettings(sending.transfer.admin, steps.map(topicOf));
  for (const step of steps) {
    const origin = unfinishedBy(step.topic.restoreId, { [STANDBY_CONFIG]: step.mark });
    warnOfConfigs(sending, step, origin, settingsIn(final, step));
  }
}

function warnOfConfigs(
  { transfer, options }: Sending,
  step: Pick<Finish, "topic" | "replicas">,
  origin: Finish["mark"] | undefined,
  settings: TopicSettings,
): void {
  const outcome = { ...step, ...settings };
  const differences = origin === "created" ? otherDefaults(outcome) : keptConfigs(outcome, options);
  for (const line of [...differences, ...configWarnings(outcome, transfer.host.clock.wallMs(), "after")])
    transfer.notice(line);
}

/** Resets each config whose value the cluster refuses. The user was told when the topic was created. */
async function setOwnConfigs(
  { cluster }: Admin,
  { topic: { name }, changes }: Finish,
  present: Configs,
): Promise<void> {
  const resource = { type: "topic", name } as const;
  if ((await cluster.alterConfigs(resource, changes)).code === ErrorCode.NONE) return;
  const accepted: ConfigChange[] = [];
  for (const change of changes) {
    const { code } = await cluster.alterConfigs(resource, [change], { validateOnly: true });
    const isRefused = code === ErrorCode.INVALID_CONFIG || code === ErrorCode.INVALID_REQUEST;
    if (!isRefused) accepted.push(change);
    else if (change.name in present) accepted.push({ kind: "delete", name: change.name });
  }
  requireDone(`set the configs of ${name}`, await cluster.alterConfigs(resource, accepted));
}

/** Deletes the saved configs. The group goes with the last of them. */
async function forget({ groups }: Admin, group: string, saved: readonly TopicPartition[]): Promise<void> {
  await groups.deleteOffsets(group, saved);
  if ((await groups.offsets(group)).length === 0) await groups.delete([group]);
}

/** Waits until the brokers report the topics with their planned marks, or without them. */
export async function awaitMarks(
  { admin }: Transfer,
  steps: readonly Finish[],
  state: "set" | "removed",
): Promise<Settings> {
  const lagging = (found: Settings): Finish | undefined =>
    steps.find((step) => {
      const expected = state === "set" ? step.mark : undefined;
      return settingsIn(found, step).code !== ErrorCode.NONE || markOf(found, step) !== expected;
    });
  const found = await admin.client.retry({ again: (result) => lagging(result) !== undefined }, () =>
    readSettings(admin, steps.map(topicOf)),
  );
  const other = lagging(found);
  if (other === undefined) return found;
  throw new OperationalError(
    "ERR_RESTORE",
    `topic ${topicOf(other)} was created, changed or deleted by another client during the restore. Run it again`,
  );
}

function topicOf({ topic }: Pick<Finish, "topic">): string {
  return topic.name;
}

function settingsIn(all: Settings, step: Pick<Finish, "topic">): TopicSettings {
  return must(all.get(topicOf(step)), "the topic's configs");
}

function markOf(all: Settings, step: Finish): Finish["mark"] | undefined {
  return unfinishedBy(step.topic.restoreId, settingsIn(all, step).overrides);
}
