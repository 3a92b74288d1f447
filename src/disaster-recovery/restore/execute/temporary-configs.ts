import type { Admin } from "../../../admin/admin.ts";
import type { ConfigChange } from "../../../kafka/client/admin/cluster-admin.ts";
import { configsGroupOf, encodeMark, unfinishedBy } from "../../../kafka/marks/marks.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { must } from "../../../lib/assert.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { ignoreCodes, OperationalError } from "../../../lib/error.ts";
import { readSettings, type TopicSettings } from "../../backup/cluster-reads.ts";
import type { Configs } from "../../backup/topic-configs.ts";
import { REQUESTS_AT_ONCE } from "../../backup/transfer.ts";
import type { OpenWrite } from "../plan/actions.ts";
import { requireDone, type Execution } from "./execution.ts";

/** Sets and removes the configs under which an open topic takes restored records. */

type Unfinished = Required<OpenWrite>;
type Settings = ReadonlyMap<string, TopicSettings>;

/** Brokers apply a changed config a moment after they report it. */
const APPLY_MS = 1000;

function unfinishedOf(actions: readonly OpenWrite[]): Unfinished[] {
  return actions.filter((action): action is Unfinished => action.finish !== undefined);
}

export function saveConfigs({ admin, manifest }: Execution, actions: readonly OpenWrite[]): Promise<void> {
  const group = configsGroupOf(manifest);
  return forEach(actions, REQUESTS_AT_ONCE, async ({ topic: { name: topic }, setUp }) => {
    if (setUp.kind !== "alter" || setUp.savedConfigs === undefined) return;
    const metadata = encodeMark({ kind: "saved-configs", configs: setUp.savedConfigs });
    const [code = ErrorCode.NONE] = await admin.groups.resetOffsets(group, [
      { topic, partition: 0, offset: 0, metadata },
    ]);
    requireDone(`save the configs of ${topic} in group ${group}`, { code, message: null });
  });
}

export async function awaitTemporaryConfigs(admin: Admin, actions: readonly OpenWrite[]): Promise<void> {
  const changed = unfinishedOf(actions).filter(({ setUp }) => setUp.kind === "create" || setUp.changes.length > 0);
  await awaitMarks(admin, changed, "set");
  if (changed.some(({ setUp }) => setUp.kind === "alter")) await admin.client.pause(APPLY_MS);
}

/** Gives the topics their own configs. */
export async function finishTopics({ admin, manifest }: Execution, actions: readonly OpenWrite[]): Promise<void> {
  const unfinished = unfinishedOf(actions);
  const current = await readSettings(admin, unfinished.map(topicOf));
  // Another run may have finished a topic, or the operator may have given it up.
  const marked = unfinished.filter((action) => markOf(current, action) !== undefined);
  await forEach(marked, REQUESTS_AT_ONCE, (action) =>
    setOwnConfigs(admin, action, settingsIn(current, action).overrides),
  );
  await awaitMarks(admin, marked, "removed");
  const saved = marked
    .filter(({ finish }) => finish.mark === "existing")
    .map((action) => ({ topic: topicOf(action), partition: 0 }));
  if (saved.length > 0) await forget(admin, configsGroupOf(manifest), saved).catch(ignoreCodes("GROUP_ID_NOT_FOUND"));
}

/** Resets each config whose value the cluster refuses. The user was told when the topic was created. */
async function setOwnConfigs(
  { cluster }: Admin,
  { topic: { name }, finish: { changes } }: Unfinished,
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
async function awaitMarks(admin: Admin, actions: readonly Unfinished[], state: "set" | "removed"): Promise<void> {
  const lagging = (found: Settings): Unfinished | undefined =>
    actions.find((action) => {
      const expected = state === "set" ? action.finish.mark : undefined;
      return settingsIn(found, action).code !== ErrorCode.NONE || markOf(found, action) !== expected;
    });
  const found = await admin.client.retry({ again: (result) => lagging(result) !== undefined }, () =>
    readSettings(admin, actions.map(topicOf)),
  );
  const other = lagging(found);
  if (other === undefined) return;
  throw new OperationalError(
    "ERR_RESTORE",
    `topic ${topicOf(other)} was created, changed or deleted by another client during the restore. Run it again`,
  );
}

function topicOf({ topic }: Unfinished): string {
  return topic.name;
}

function settingsIn(all: Settings, action: Unfinished): TopicSettings {
  return must(all.get(topicOf(action)), "the topic's configs");
}

function markOf(all: Settings, action: Unfinished): Unfinished["finish"]["mark"] | undefined {
  return unfinishedBy(action.topic.restoreId, settingsIn(all, action).overrides);
}
