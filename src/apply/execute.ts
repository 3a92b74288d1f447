import { aclsThroughBrokers } from "../admin/acls.ts";
import type { Admin } from "../admin/admin.ts";
import { sendQuotas } from "../admin/quotas.ts";
import { createUser, deleteUser, setPassword } from "../admin/users.ts";
import { outcomeText, type AdminOutcome, type NewTopic } from "../kafka/client/admin/cluster-admin.ts";
import { ErrorCode, errorName } from "../kafka/protocol/error-codes.ts";
import { PROTECTED_CONFIG } from "../kafka/protocol/extensions.ts";
import { must } from "../lib/assert.ts";
import { forEach } from "../lib/async/for-each.ts";
import { errorCode, isOperational, OperationalError, plainMessage, toError } from "../lib/error.ts";
import type { DeclaredTopic } from "./declared.ts";
import { ORDER } from "./plan.ts";
import { stepText, type Change, type Step } from "./steps.ts";

export const AT_ONCE = 8;
const ACLS_PER_REQUEST = 200;

/** Each step is complete in itself, so the next run finishes an interrupted one. `passwords` are by user. */
export async function executeSteps(
  admin: Admin,
  steps: readonly Step[],
  passwords: ReadonlyMap<string, string>,
): Promise<void> {
  for (const kind of ORDER) {
    const ofKind = steps.filter((step) => step.kind === kind);
    const acls = ofKind.flatMap((step) => ("acl" in step ? [step.acl] : []));
    const store = aclsThroughBrokers(admin.client);
    for (let from = 0; from < acls.length; from += ACLS_PER_REQUEST) {
      const batch = acls.slice(from, from + ACLS_PER_REQUEST);
      await explained("change the ACLs", kind === "add-acl" ? store.add(batch) : store.remove(batch));
    }
    if (acls.length === 0)
      await forEach(ofKind, AT_ONCE, (step) => explained(stepText(step), executeStep(admin, step, passwords)));
  }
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

async function executeStep(admin: Admin, step: Step, passwords: ReadonlyMap<string, string>): Promise<void> {
  const { client, cluster } = admin;
  if ("user" in step) {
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
    const { code, message } = must(outcome, "the step's outcome");
    if (code !== ErrorCode.NONE) throw new OperationalError(errorName(code), outcomeText({ code, message }));
  }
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
