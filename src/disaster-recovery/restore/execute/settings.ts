import { aclsThroughBrokers } from "../../../admin/acls.ts";
import { alterQuotas } from "../../../admin/quotas.ts";
import { outcomeText, type ConfigChange } from "../../../kafka/client/admin/cluster-admin.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { isScram } from "../../../kafka/security/sasl/mechanism.ts";
import { inCluster } from "../../../kafka/znodes/in-cluster.ts";
import { changeConfig } from "../../../kafka/znodes/operations.ts";
import type { Step } from "../../../kafka/znodes/requests.ts";
import { userEntity } from "../../../kafka/znodes/users.ts";
import { must } from "../../../lib/assert.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { batchesOf } from "../../../lib/collections/lists.ts";
import { errorCode, toError } from "../../../lib/error.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { quotaEntityText } from "../../backup/access-keys.ts";
import type { Contents } from "../../backup/check.ts";
import type { GroupConfig, UserCredentials } from "../../backup/format/manifest.ts";
import type { Configs } from "../../backup/topic-configs.ts";
import { REQUESTS_AT_ONCE } from "../../backup/transfer.ts";
import { POLICIES } from "../../rules/policies.ts";
import { actionsOf, type AccessChanges, type OpenWrite, type RestorePlan, type SetUp } from "../plan/actions.ts";
import { changesBetween } from "../plan/configs.ts";
import { CLUSTER_DEFAULTS } from "../survey/defaults.ts";
import { attempt, requireDone, type Execution } from "./execution.ts";

/** The parts of a plan that are admin requests. Brokers can validate these without applying them. */

const ACLS_PER_REQUEST = 1000;

export async function setDefaults({ admin, validateOnly }: Execution, defaults: Configs): Promise<void> {
  const changes = changesBetween({}, defaults);
  if (changes.length > 0)
    requireDone(
      "set the cluster's defaults",
      await admin.cluster.alterConfigs(CLUSTER_DEFAULTS, changes, { validateOnly }),
    );
}

/** Rejects at the first refusal, because the records need these. */
export async function setUpTopics(
  execution: Execution,
  actions: readonly Pick<OpenWrite, "topic" | "setUp">[],
): Promise<void> {
  const { admin, validateOnly } = execution;
  await forEach(actions, REQUESTS_AT_ONCE, async ({ topic: { name }, setUp }) => {
    if (setUp.kind === "create") return createTopic(execution, name, setUp);
    const { changes, onlyIf, partitions: count } = setUp;
    if (changes.length > 0)
      requireDone(
        `prepare topic ${name}`,
        await admin.cluster.alterConfigs({ type: "topic", name }, changes, { validateOnly, onlyIf }),
      );
    if (count !== undefined)
      requireDone(
        `add partitions to ${name}`,
        await admin.cluster.createPartitions({ topic: name, count }, { validateOnly }),
      );
  });
}

/** The request may be sent twice, or an earlier run may have created the topic. Its mark will show whose it is. */
export async function createTopic(
  { admin, validateOnly }: Execution,
  name: string,
  { partitions, replicas, configs }: Omit<Extract<SetUp, { kind: "create" }>, "kind">,
): Promise<void> {
  const topic = { name, partitions, replicationFactor: replicas, configs: new Map(Object.entries(configs)) };
  const outcome = await admin.cluster.createTopic(topic, { validateOnly });
  if (outcome.code !== ErrorCode.TOPIC_ALREADY_EXISTS) requireDone(`create topic ${name}`, outcome);
}

/** Each refusal is a problem, and the rest goes on. Counts what the cluster has accepted. */
export async function sendSettings(
  execution: Execution,
  plan: RestorePlan,
): Promise<Pick<Contents, "topics" | "users" | "quotas" | "acls">> {
  const { admin, transfer, validateOnly } = execution;
  const { access } = plan;
  const users = await attempt(transfer, "users", access.users, () =>
    sendUsers(execution, validateOnly ? [] : access.users),
  );
  let { topics } = plan.forecast.counts;
  await forEach(actionsOf(plan, "set-configs"), REQUESTS_AT_ONCE, async (action) => {
    const { name } = action.topic;
    const outcome = await admin.cluster.alterConfigs({ type: "topic", name }, action.changes, { validateOnly });
    if (outcome.code === ErrorCode.NONE) return transfer.report({ notices: [...action.notices], problems: [] });
    // No advice may count on these configs.
    plan.topics.splice(plan.topics.indexOf(action), 1);
    transfer.problems.push(`The configs of topic ${name} were not restored: ${outcomeText(outcome)}.`);
    topics--;
  });
  await attempt(transfer, "group configs", access.groupConfigs, (groups) => addGroupConfigs(execution, groups));
  const quotas = await attempt(transfer, "quotas", access.quotas, () => addQuotas(execution, access.quotas));
  // Last, because they may take rights from this client.
  const acls = await attempt(transfer, "ACLs", access.acls, async (all) => {
    for (const part of validateOnly ? [] : batchesOf(all, ACLS_PER_REQUEST))
      await aclsThroughBrokers(admin.client).add(part);
  });
  return { topics, users, quotas, acls };
}

async function addGroupConfigs(
  { admin, transfer, validateOnly }: Execution,
  groups: readonly GroupConfig[],
): Promise<void> {
  const changed = new Set<string>();
  await forEach(groups, REQUESTS_AT_ONCE, async ({ group, configs }) => {
    const alter = async (changes: readonly ConfigChange[]): Promise<string | undefined> => {
      const outcome = await admin.cluster.alterConfigs({ type: "group", name: group }, changes, { validateOnly });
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
  { admin, transfer, way, validateOnly }: Execution,
  quotas: AccessChanges["quotas"],
): Promise<number> {
  let added = 0;
  for (const { entity, values } of quotas) {
    const changes = new Map(Object.entries(values));
    try {
      await alterQuotas(admin.client, entity, changes, { validateOnly });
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
function sendUsers({ options, clusterId }: Execution, users: readonly UserCredentials[]): Promise<void> {
  return must(options.zookeeper, "ZooKeeper").run(inCluster(clusterId, addUsers(users)));
}

function* addUsers(users: readonly UserCredentials[]): Step<void> {
  for (const { name, credentials } of users)
    yield* changeConfig(userEntity(name), (current) =>
      [...current().keys()].some(isScram) ? undefined : new Map([...current(), ...Object.entries(credentials)]),
    );
}
