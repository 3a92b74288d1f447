import { aclsThroughBrokers } from "../admin/acls.ts";
import type { Admin } from "../admin/admin.ts";
import { sendQuotas } from "../admin/quotas.ts";
import type { Goal } from "../admin/rebalance/plan.ts";
import { createUser, deleteUser, setPassword } from "../admin/users.ts";
import { outcomeText, type AdminOutcome, type NewTopic } from "../kafka/client/admin/cluster-admin.ts";
import { ErrorCode, errorName } from "../kafka/protocol/error-codes.ts";
import { PROTECTED_CONFIG } from "../kafka/protocol/extensions.ts";
import { must } from "../lib/assert.ts";
import { forEach } from "../lib/async/for-each.ts";
import { batchesBySize } from "../lib/collections/lists.ts";
import { errorCode, isOperational, OperationalError, plainMessage, toError } from "../lib/error.ts";
import type { DeclaredTopic } from "./declared.ts";
import { ORDER } from "./plan.ts";
import { stepText, type Change, type Step } from "./steps.ts";

export const AT_ONCE = 8;
/**
 * A broker handles a connection's requests one at a time, so one request creates many topics. The limit lets it end well
 * within its timeout.
 */
const PARTITIONS_PER_REQUEST = 200;
/** For a topic that gets the brokers' default. */
const ASSUMED_PARTITIONS = 10;

export interface Means {
  /** By user. */
  readonly passwords: ReadonlyMap<string, string>;
  /** Moves replicas, and resolves when the topic has as many as the goal says. */
  readonly reach: (goal: Goal) => Promise<unknown>;
}

/** Each step is complete in itself, so the next run finishes an interrupted one. */
export async function executeSteps(admin: Admin, steps: readonly Step[], means: Means): Promise<void> {
  const store = aclsThroughBrokers(admin.client);
  for (const kind of ORDER) {
    const ofKind = steps.filter((step) => step.kind === kind);
    const acls = ofKind.flatMap((step) => ("acl" in step ? [step.acl] : []));
    // Moves share the brokers' throttle.
    const atOnce = kind === "add-replicas" || kind === "remove-replicas" ? 1 : AT_ONCE;
    if (acls.length > 0) await explained("change the ACLs", kind === "add-acl" ? store.add(acls) : store.remove(acls));
    else if (kind === "create-topic") await createTopics(admin, ofKind);
    else await forEach(ofKind, atOnce, (step) => explained(stepText(step), executeStep(admin, step, means)));
  }
}

async function createTopics({ cluster }: Admin, steps: readonly Step[]): Promise<void> {
  const creations = steps.filter((step) => step.kind === "create-topic");
  const sizeOf = ({ topic }: (typeof creations)[number]): number => topic.partitions ?? ASSUMED_PARTITIONS;
  for (const batch of batchesBySize(creations, sizeOf, PARTITIONS_PER_REQUEST)) {
    const sent = cluster.createTopics(batch.map(({ topic }) => newTopicOf(topic)));
    for (const step of batch)
      await explained(
        stepText(step),
        sent.then((outcomes) => requireSuccess(outcomes.get(step.topic.name))),
      );
  }
}

/** Undefined for a step that moves no replicas. */
export function goalOf(step: Step): Extract<Goal, { kind: "replication-factor" }> | undefined {
  const moves = step.kind === "add-replicas" || step.kind === "remove-replicas";
  return moves ? { kind: "replication-factor", topic: step.name, factor: step.to } : undefined;
}

async function explained(what: string, work: Promise<unknown>): Promise<void> {
  try {
    await work;
  } catch (cause) {
    const code = errorCode(cause);
    if (code === undefined || !isOperational(cause)) throw cause;
    const advice = "The earlier steps are done: apply the file again for the rest";
    throw new OperationalError(code, `failed to ${what}: ${plainMessage(toError(cause))}. ${advice}`, { cause });
  }
}

async function executeStep(admin: Admin, step: Step, { passwords, reach }: Means): Promise<void> {
  const { client, cluster } = admin;
  const goal = goalOf(step);
  if (goal !== undefined) {
    await reach(goal);
  } else if ("user" in step) {
    const { name, mechanisms, iterations } = step.user;
    const given = { password: must(passwords.get(name), "the user's password"), mechanisms, iterations };
    await (step.kind === "create-user" ? createUser : setPassword)(client, name, given);
  } else if (step.kind === "delete-user") {
    await deleteUser(client, step.name);
  } else {
    const outcome =
      step.kind === "delete-topic"
        ? (await cluster.deleteTopics([step.name])).get(step.name)
        : await sendStep(admin, step, "execute");
    requireSuccess(outcome);
  }
}

function requireSuccess(outcome: AdminOutcome | undefined): void {
  const { code, message } = must(outcome, "the step's outcome");
  if (code !== ErrorCode.NONE) throw new OperationalError(errorName(code), outcomeText({ code, message }));
}

/** Sends a step that brokers can also validate. Resolves with undefined for any other. */
export async function sendStep(
  { client, cluster }: Admin,
  step: Step,
  mode: "validate" | "execute",
): Promise<AdminOutcome | undefined> {
  const options = { validateOnly: mode === "validate" };
  const configure = (name: string, changes: readonly Omit<Change<string>, "from">[]): Promise<AdminOutcome> =>
    cluster.alterConfigs(
      { type: "topic", name },
      changes.map(({ key, to }) =>
        to === undefined ? { kind: "delete", name: key } : { kind: "set", name: key, value: to },
      ),
      options,
    );
  if (step.kind === "create-topic") return cluster.createTopic(newTopicOf(step.topic), options);
  if (step.kind === "add-partitions") return cluster.createPartitions({ topic: step.name, count: step.to }, options);
  if (step.kind === "configure-topic") return configure(step.name, step.changes);
  if (step.kind === "protect-topic") return configure(step.name, [{ key: PROTECTED_CONFIG, to: "true" }]);
  if (step.kind === "unprotect-topic") return configure(step.name, [{ key: PROTECTED_CONFIG, to: undefined }]);
  if (step.kind === "set-quotas")
    return sendQuotas(client, step.entity, new Map(step.changes.map(({ key, to }) => [key, to ?? null])), options);
  return undefined;
}

export function newTopicOf({ name, partitions, replicationFactor, isProtected, configs }: DeclaredTopic): NewTopic {
  const all = isProtected === true ? { ...configs, [PROTECTED_CONFIG]: "true" } : configs;
  return { name, partitions, replicationFactor, configs: new Map(Object.entries(all)) };
}
