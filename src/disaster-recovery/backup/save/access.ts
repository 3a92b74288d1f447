import { aclsThroughBrokers, listAcls, newerAclLines } from "../../../admin/acls.ts";
import type { Admin } from "../../../admin/admin.ts";
import { listQuotas } from "../../../admin/quotas.ts";
import { brokerError, type KafkaClient } from "../../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { describeUserScramCredentials } from "../../../kafka/protocol/messages/describe-user-scram-credentials.ts";
import { isScram } from "../../../kafka/security/sasl/mechanism.ts";
import { readAllConfigs } from "../../../kafka/znodes/entity-configs.ts";
import { inCluster } from "../../../kafka/znodes/in-cluster.ts";
import { desanitizeName } from "../../../kafka/znodes/names.ts";
import { errorCode, isOperational, toError } from "../../../lib/error.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import type { Manifest, UserCredentials } from "../format/manifest.ts";
import type { Transfer } from "../transfer.ts";
import { readUserNames } from "../user-names.ts";
import { orFailure, readApart, refusalText } from "./attempts.ts";

/** Each is undefined if it could not be read, and then stays as the run before found it. */
export interface Access {
  readonly acls: Manifest["acls"] | undefined;
  /** What a broker has listed, even if it was cut off from ZooKeeper. */
  readonly cachedAcls: Manifest["acls"] | undefined;
  readonly quotas: Manifest["quotas"] | undefined;
  readonly users: readonly string[] | undefined;
}

const NAMES = { acls: "ACLs", quotas: "quotas", users: "users" } as const;

export async function readAccess(transfer: Transfer, manifest: Manifest): Promise<Access> {
  const read = async <T>(
    kind: keyof typeof NAMES,
    request: (admin: Admin) => Promise<T[]>,
  ): Promise<T[] | undefined> => {
    const result = await readApart(transfer, request);
    if (!(result instanceof Error)) return result;
    const refusal = refusalText(result);
    const line = `The ${NAMES[kind]} were not copied: ${refusal ?? result.message}.`;
    const isWithheld = transfer.options.mayLackRights === true && refusal !== undefined;
    // Whoever backs up single topics need not have rights on the cluster.
    const isExcused = errorCode(result) === "CLUSTER_AUTHORIZATION_FAILED" && transfer.options.topics !== undefined;
    if (isWithheld || isExcused) transfer.warn(line);
    else if (errorCode(result) !== "SECURITY_DISABLED") transfer.reportUnread(kind, line);
    return undefined;
  };
  let cachedAcls: Access["cachedAcls"];
  const newer = new Set<string>();
  const readAcls = async ({ client }: Admin): Promise<Manifest["acls"]> => {
    cachedAcls = await listAcls(aclsThroughBrokers(client), [{}]);
    await requireZooKeeper(client);
    // The broker may only just have reconnected.
    return listAcls(aclsThroughBrokers(client, newer), [{}]);
  };
  const [acls, quotas, users] = await Promise.all([
    read("acls", readAcls),
    read("quotas", ({ client }) => readQuotas(client, manifest.quotas)),
    read("users", ({ client }) => readUserNames(client)),
  ]);
  for (const line of newerAclLines(newer)) transfer.warn(`${line}.`);
  return { acls, cachedAcls, quotas, users: users?.toSorted() };
}

/** The controller lists ACLs from its cache, however old that is. Users come from ZooKeeper, and need the same right. */
async function requireZooKeeper(client: KafkaClient): Promise<void> {
  try {
    const { response } = await client.retry({ again: () => false }, () =>
      client.send("controller", describeUserScramCredentials, () => ({ users: null })),
    );
    if (response.errorCode !== ErrorCode.NONE)
      throw brokerError("failed to check that they are up to date", response.errorCode, response.errorMessage);
  } catch (error) {
    if (errorCode(error) !== "ERR_UNSUPPORTED_VERSION") throw error;
  }
}

async function readQuotas(client: KafkaClient, earlier: Manifest["quotas"]): Promise<Manifest["quotas"]> {
  const listed = await listQuotas(client);
  const ofIps = earlier.filter(({ entity }) => entity.ip !== undefined);
  if (ofIps.length > 0 && listed.every(({ entity }) => entity.ip === undefined)) {
    // Kafka 2.7.1 leaves them out of the list, and refuses a request for them.
    const asked = await orFailure(listQuotas(client, { ip: null }));
    if (asked instanceof Error) pushAll(listed, ofIps);
  }
  // JSON has no infinity. A quota that is not a number limits nothing either.
  const finite = (value: number): number => (Number.isFinite(value) ? value : Number.MAX_SAFE_INTEGER);
  return listed.map(({ entity, values }) => ({
    entity,
    values: Object.fromEntries(Object.entries(values).map(([key, value]) => [key, finite(value)])),
  }));
}

/**
 * Puts what the run has read into the manifest. Returns the content for users.json, or undefined if it has read no
 * passwords. A user whose password cannot be read keeps the `stored` one.
 */
export async function updateAccess(
  transfer: Transfer,
  manifest: Manifest,
  access: Access,
  stored: readonly UserCredentials[],
): Promise<UserCredentials[] | undefined> {
  for (const kind of ["acls", "quotas", "users"] as const)
    if (access[kind] !== undefined) manifest.readMs = { ...manifest.readMs, [kind]: manifest.startedMs };
  manifest.acls = access.acls ?? manifest.acls;
  // ACLs of unknown age are better than none, but get no time with which they could overrule others.
  const hasNoAcls = manifest.readMs.acls === undefined && manifest.acls.length === 0;
  if (hasNoAcls) manifest.acls = access.cachedAcls ?? [];
  manifest.quotas = access.quotas ?? manifest.quotas;
  const { users: names } = access;
  if (names === undefined) return undefined;
  const found = names.length === 0 ? [] : await credentialsInZooKeeper(transfer, manifest.clusterId);
  const fresh = new Set(found.map(({ name }) => name));
  // The stored manifest still names the deleted users, so their credentials stay until the next run.
  const kept = stored.filter(({ name }) => !fresh.has(name));
  const credentials = found.length > 0 ? [...found, ...kept] : undefined;
  const inFile = credentials ?? manifest.users.filter(({ copied }) => copied);
  const copied = new Set(inFile.map(({ name }) => name));
  manifest.users = names.map((name) => ({ name, copied: copied.has(name) }));
  const missed = names.filter((name) => !fresh.has(name));
  if (missed.length === 0) manifest.readMs = { ...manifest.readMs, passwords: manifest.startedMs };
  // A move brings no users.
  if (missed.length > 0 && manifest.selection === undefined)
    transfer.warn(
      `The passwords of these users were not copied: ${missed.join(", ")}. Only ZooKeeper gives them out: ` +
        (transfer.options.passwordAdvice ?? "back up with access to it, or create the users again after a restore."),
    );
  return credentials;
}

async function credentialsInZooKeeper(transfer: Transfer, clusterId: string | null): Promise<UserCredentials[]> {
  const { zookeeper, feedsStandby } = transfer.options;
  if (zookeeper === undefined) return [];
  try {
    const { configs } = await zookeeper.run(inCluster(clusterId, readAllConfigs("users")));
    return [...configs].flatMap(([name, config]) => {
      const credentials = [...config].filter(([key]) => isScram(key));
      return credentials.length === 0
        ? []
        : { name: desanitizeName(name), credentials: Object.fromEntries(credentials) };
    });
  } catch (error) {
    if (!isOperational(error)) throw error;
    const line = `Failed to read the users from ZooKeeper: ${toError(error).message}.`;
    if (feedsStandby === true) transfer.problems.push(line);
    else transfer.notice(line);
    return [];
  }
}
