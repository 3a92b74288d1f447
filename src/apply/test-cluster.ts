import { adminOf, type Admin } from "../admin/admin.ts";
import { Mover } from "../admin/rebalance/execute.ts";
import type { Goal } from "../admin/rebalance/plan.ts";
import { moveToGoal } from "../admin/rebalance/reach.ts";
import { withKeys } from "../disaster-recovery/rules/merge.ts";
import type { Disk } from "../host/disk.ts";
import type { NewTopic } from "../kafka/client/admin/cluster-admin.ts";
import type { KafkaClient } from "../kafka/client/kafka-client.ts";
import { MIN_ISR } from "../kafka/config/replication-defaults.ts";
import { isTopicKey, topicKeys } from "../kafka/config/topic-config.ts";
import { filterToFields } from "../kafka/protocol/acl-fields.ts";
import { describeAcls } from "../kafka/protocol/messages/describe-acls.ts";
import { sumOf } from "../lib/collections/lists.ts";
import { refusalOf } from "../lib/config/key.ts";
import { ConfigError } from "../lib/config/read.ts";
import { lineIf, someOf } from "../lib/text/wording.ts";
import type { Declared, DeclaredTopic } from "./declared.ts";
import { executeSteps, newTopicOf } from "./execute.ts";
import { loadDeclared, readPassword, type Environment } from "./load.ts";
import { checkSlips } from "./plan-slips.ts";
import { prepareApply } from "./prepare.ts";
import type { Plan } from "./steps.ts";

const CHANGE_MS_MAX = 30_000;
const POLL_MS = 10;

export interface TestCluster {
  readonly nodes: number;
  readonly isSecure: boolean;
  /** Those that its options name. They take the place of the file's. */
  readonly topics: readonly NewTopic[];
}

export interface TestSetup {
  /** Of the options and of the file. A reset creates them again. */
  readonly topics: readonly NewTopic[];
  readonly warnings: readonly string[];
  readonly apply: (client: KafkaClient) => Promise<void>;
}

/** Reads production's file for a cluster on this machine. Throws like `loadDeclared`. */
export async function loadTestSetup(
  disk: Pick<Disk, "readFile">,
  environment: Environment,
  file: string,
  { nodes, isSecure, topics: given }: TestCluster,
): Promise<TestSetup> {
  const whole = await loadDeclared(disk, file);
  const topics = whole.topics
    .filter(({ name }) => !given.some((topic) => topic.name === name))
    .map((topic) => fitTopic(topic, nodes));
  const passwords = new Map<string, string>();
  const lacking: string[] = [];
  for (const user of isSecure ? whole.users : []) {
    const password = await readPassword(disk, environment, user);
    if (typeof password === "string") passwords.set(user.name, password);
    else lacking.push(`${user.name} (${password.problem})`);
  }
  const users = whole.users.filter(({ name }) => passwords.has(name));
  // Production may have such rules from earlier. They have no effect there either.
  const idle: Pick<Plan, "obstacles" | "notes"> = { obstacles: [], notes: [] };
  const wanted: Declared = { ...whole, topics, users, acls: isSecure ? whole.acls : [] };
  const declared = checkSlips(idle, wanted, { users: [], acls: [], quotas: [] });
  return {
    topics: [...given, ...topics.map(newTopicOf)],
    warnings: [
      ...lineIf(lacking.length > 0, `${file}: users without a password are left out: ${someOf(lacking)}`),
      ...new Set(idle.obstacles.map(({ text }) => `${text}. It is left out`)),
    ],
    async apply(client) {
      const admin = adminOf(client, CHANGE_MS_MAX);
      const { steps, obstacles } = await prepareApply(admin, declared, {});
      if (obstacles.length > 0)
        throw new ConfigError(
          file,
          obstacles.map(({ text }) => ({ keys: [], message: text })),
        );
      // A kept cluster may have a topic that somebody has protected.
      const safe = steps.filter(({ kind }) => kind !== "unprotect-topic");
      await executeSteps(admin, safe, { passwords, reach: (goal) => reachQuietly(admin, goal) });
      if (steps.some(({ kind }) => kind === "add-acl")) await untilAclsAreKnown(admin);
    },
  };
}

function reachQuietly(admin: Admin, goal: Goal): Promise<unknown> {
  const mover = new Mover(admin, {
    bytesPerSecond: undefined,
    timeoutMs: CHANGE_MS_MAX,
    onProgress() {},
    onNotice() {},
  });
  return moveToGoal(mover, goal, { ignoreRacks: false, onWaiting() {}, onPlan() {}, onMore() {} });
}

function fitTopic(topic: DeclaredTopic, nodes: number): DeclaredTopic {
  const replicationFactor =
    topic.replicationFactor === undefined ? undefined : Math.min(topic.replicationFactor, nodes);
  // Production may run on other brokers, with tiered storage for example.
  const isSupported = (key: string): boolean =>
    isTopicKey(key) && refusalOf(topicKeys[key], topic.configs[key] ?? "") === undefined;
  const configs = { ...withKeys(topic.configs, isSupported) };
  if (MIN_ISR in configs) configs[MIN_ISR] = String(Math.min(Number(configs[MIN_ISR]), replicationFactor ?? nodes));
  return { ...topic, replicationFactor, isProtected: false, configs };
}

/** A test's first request may go to any broker. */
async function untilAclsAreKnown({ client }: Admin): Promise<void> {
  const countAt = async (broker: number | "controller"): Promise<number> => {
    const { response } = await client.send(broker, describeAcls, () => filterToFields({}));
    return sumOf(response.resources, ({ acls }) => acls.length);
  };
  for (const id of client.brokerIds)
    while ((await countAt(id)) < (await countAt("controller"))) await client.pause(POLL_MS);
}
