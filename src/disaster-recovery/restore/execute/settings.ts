import { alterQuotas } from "../../../admin/quotas.ts";
import { quotaEntityText } from "../../backup/access-keys.ts";
import type { UserCredentials } from "../../backup/format/manifest.ts";
import { orFailure } from "../../backup/save/attempts.ts";
import { REQUESTS_AT_ONCE, type Transfer } from "../../backup/transfer.ts";
import { outcomeText, type AdminOutcome, type ConfigChange } from "../../../kafka/client/admin/cluster-admin.ts";
import { brokerError } from "../../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { isScram } from "../../../kafka/security/sasl/mechanism.ts";
import { inCluster } from "../../../kafka/znodes/in-cluster.ts";
import { changeConfig } from "../../../kafka/znodes/operations.ts";
import type { Step } from "../../../kafka/znodes/requests.ts";
import { userEntity } from "../../../kafka/znodes/users.ts";
import { must } from "../../../lib/assert.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { errorCode, toError } from "../../../lib/error.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { accessProblem } from "../plan/access.ts";
import { changesBetween } from "../plan/configs.ts";
import { stepsOf, type Counts, type RestorePlan, type StepOf } from "../plan/actions.ts";
import { POLICIES } from "../../rules/policies.ts";
import type { Selection } from "../select/selection.ts";
import { CLUSTER_DEFAULTS } from "../survey/defaults.ts";

/** The steps that are admin requests. Brokers can validate these without applying them. */

export interface Sending extends Selection {
  readonly transfer: Transfer;
  readonly plan: RestorePlan;
  readonly clusterId: string | null;
  readonly validateOnly: boolean;
}

export function requireDone(what: string, { code, message }: AdminOutcome): void {
  if (code !== ErrorCode.NONE) throw brokerError(`failed to ${what}`, code, message);
}

/** Rejects at the first refusal, because the records need these. */
export async function sendTopicSteps({ transfer, plan, validateOnly }: Sending): Promise<void> {
  const { cluster } = transfer.admin;
  for (const { configs } of stepsOf(plan, "add-defaults"))
    requireDone(
      "set the cluster's defaults",
      await cluster.alterConfigs(CLUSTER_DEFAULTS, changesBetween({}, configs), { validateOnly }),
    );
  await forEach(stepsOf(plan, "create-topic"), REQUESTS_AT_ONCE, async ({ topic: name, partitions, ...step }) => {
    const topic = {
      name,
      partitions,
      replicationFactor: step.replicas,
      configs: new Map(Object.entries(step.configs)),
    };
    const outcome = await cluster.createTopic(topic, { validateOnly });
    // An earlier request may have created it. Its mark will show whose it is.
    if (outcome.code !== ErrorCode.TOPIC_ALREADY_EXISTS) requireDone(`create topic ${name}`, outcome);
  });
  await forEach(stepsOf(plan, "prepare-topic"), REQUESTS_AT_ONCE, async ({ topic: name, changes }) =>
    requireDone(
      `prepare topic ${name}`,
      await cluster.alterConfigs({ type: "topic", name }, changes, { validateOnly }),
    ),
  );
  await forEach(stepsOf(plan, "add-partitions"), REQUESTS_AT_ONCE, async ({ topic, partitions: count }) =>
    requireDone(`add partitions to ${topic}`, await cluster.createPartitions({ topic, count }, { validateOnly })),
  );
}

/** Each refusal is a problem, and the other steps go on. Counts what the cluster has accepted. */
export async function sendSettings(sending: Sending): Promise<Pick<Counts, "topics" | "quotas">> {
  const { transfer, plan, validateOnly } = sending;
  let { topics } = plan.forecast.counts;
  await forEach(stepsOf(plan, "set-configs"), REQUESTS_AT_ONCE, async ({ topic: name, changes, notices }) => {
    const outcome = await transfer.admin.cluster.alterConfigs({ type: "topic", name }, changes, { validateOnly });
    if (outcome.code === ErrorCode.NONE) return transfer.report({ notices: [...notices], problems: [] });
    plan.suspended.delete(name);
    transfer.problems.push(`The configs of topic ${name} were not restored: ${outcomeText(outcome)}.`);
    topics--;
  });
  await attempt(transfer, "group configs", stepsOf(plan, "add-group-configs"), (steps) =>
    addGroupConfigs(sending, steps),
  );
  return {
    topics,
    quotas: await attempt(transfer, "quotas", stepsOf(plan, "add-quota"), (steps) => addQuotas(sending, steps)),
  };
}

/** Returns how many of the steps were taken: the result of `work`, or else all. A failure is a problem, and counts as none. */
export async function attempt<T>(
  transfer: Transfer,
  what: string,
  steps: readonly T[],
  work: (steps: readonly T[]) => Promise<number | void>,
): Promise<number> {
  const result = steps.length === 0 ? 0 : await orFailure(work(steps));
  if (!(result instanceof Error)) return result ?? steps.length;
  transfer.problems.push(accessProblem(what, result));
  return 0;
}

async function addGroupConfigs(
  { transfer, validateOnly }: Sending,
  steps: readonly StepOf<"add-group-configs">[],
): Promise<void> {
  const changed = new Set<string>();
  await forEach(steps, REQUESTS_AT_ONCE, async ({ group, configs }) => {
    const alter = async (changes: readonly ConfigChange[]): Promise<string | undefined> => {
      const outcome = await transfer.admin.cluster.alterConfigs({ type: "group", name: group }, changes, {
        validateOnly,
      });
      return outcome.code === ErrorCode.NONE ? void changed.add(group) : outcomeText(outcome);
    };
    const missing = changesBetween({}, configs);
    if ((await alter(missing)) === undefined) return;
    // A timing outside this cluster's bounds must not cost a queue its isolation level.
    for (const change of missing) {
      const reason = await alter([change]);
      if (reason !== undefined)
        transfer.problems.push(`The config ${change.name} of group ${group} was not restored: ${reason}.`);
    }
  });
  if (changed.size > 0)
    transfer.notice(`Configs are added to ${counted(changed.size, "group")}: ${someOf([...changed].toSorted())}.`);
}

async function addQuotas(
  { transfer, way, validateOnly }: Sending,
  steps: readonly StepOf<"add-quota">[],
): Promise<number> {
  const { client } = transfer.admin;
  let added = 0;
  for (const { entity, values } of steps) {
    const changes = new Map(Object.entries(values));
    try {
      await alterQuotas(client, entity, changes, { validateOnly });
      added++;
    } catch (error) {
      if (errorCode(error) !== "INVALID_REQUEST") throw error;
      const line = `This cluster does not support the quota of ${quotaEntityText(entity)}: ${toError(error).message}.`;
      transfer.report({ notices: [], problems: [], [POLICIES[way].omissions]: [line] });
    }
  }
  return added;
}

/** Without any users, it only checks that the ensemble is that of the brokers. */
export function sendUsers({ options, clusterId }: Sending, steps: readonly StepOf<"add-user">[]): Promise<void> {
  return must(options.zookeeper, "ZooKeeper").run(inCluster(clusterId, addUsers(steps.map(({ user }) => user))));
}

function* addUsers(users: readonly UserCredentials[]): Step<void> {
  for (const { name, credentials } of users)
    yield* changeConfig(userEntity(name), (current) =>
      [...current().keys()].some(isScram) ? undefined : new Map([...current(), ...Object.entries(credentials)]),
    );
}
