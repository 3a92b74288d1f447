import { aclsThroughBrokers, listAcls } from "../../admin/acls.ts";
import { alterQuotas, listQuotas } from "../../admin/quotas.ts";
import type { Acl } from "../../kafka/protocol/acls.ts";
import { isQuotaKey } from "../../kafka/protocol/quotas.ts";
import { isScram } from "../../kafka/security/sasl/mechanism.ts";
import { changeConfig } from "../../kafka/znodes/operations.ts";
import type { Step } from "../../kafka/znodes/requests.ts";
import { userEntity } from "../../kafka/znodes/users.ts";
import { errorCode, isOperational, toError } from "../../lib/error.ts";
import { counted } from "../../lib/text/wording.ts";
import { aclKey, isPlaceholder, PLACEHOLDER_PRINCIPAL, quotaEntityText } from "../../backup/access-keys.ts";
import { inCluster } from "../../backup/cluster-reads.ts";
import type { Manifest, UserCredentials } from "../../backup/format/manifest.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { readUserNames } from "../../backup/user-names.ts";
import { restoreGroupConfigs } from "../../backup/restore/group-configs.ts";

export interface StoredAccess {
  readonly manifest: Pick<Manifest, "users" | "acls" | "quotas" | "groupConfigs">;
  readonly credentials: readonly UserCredentials[];
}

interface AccessTarget {
  readonly clusterId: string | null;
  readonly topics: readonly string[] | undefined;
  /** Gets a line for whatever the backup or this cluster does not allow to be restored. */
  readonly onLeftOut: (line: string) => void;
}

/**
 * Adds the group configs, users, quotas and ACLs that the cluster lacks. With `--topic`, it adds no users or quotas, and only
 * the ACLs that name those topics.
 */
export async function restoreAccess(
  transfer: Transfer,
  plan: StoredAccess,
  target: AccessTarget,
): Promise<Record<"users" | "quotas" | "acls", number>> {
  const { topics } = target;
  const attempt = (what: string, work: Promise<number>): Promise<number> =>
    work.catch((error: unknown) => {
      if (!isOperational(error)) throw error;
      transfer.problems.push(`The ${what} were not all restored: ${toError(error).message}.`);
      return 0;
    });
  const acls = plan.manifest.acls.filter(
    ({ resourceType, patternType, name }) =>
      topics === undefined || (resourceType === "Topic" && patternType === "Literal" && topics.includes(name)),
  );
  await attempt("group configs", restoreGroupConfigs(transfer, plan.manifest.groupConfigs ?? [], target.onLeftOut));
  return {
    users: topics === undefined ? await attempt("users", restoreUsers(transfer, plan, target)) : 0,
    quotas: topics === undefined ? await attempt("quotas", restoreQuotas(transfer, plan, target)) : 0,
    // Last, because they may take rights from this client.
    acls: await attempt("ACLs", restoreAcls(transfer, acls, target)),
  };
}

async function restoreUsers(
  transfer: Transfer,
  plan: StoredAccess,
  { clusterId, onLeftOut }: AccessTarget,
): Promise<number> {
  const { admin, options } = transfer;
  const { users } = plan.manifest;
  if (users.length === 0) return 0;
  const existing = new Set(await readUserNames(admin.client));
  const stored = new Map(plan.credentials.map((user) => [user.name, user]));
  const tell = (names: readonly { readonly name: string }[], text: string, say = onLeftOut): void => {
    if (names.length > 0) say(`${text}: ${names.map(({ name }) => name).join(", ")}.`);
  };
  const missing = users.filter(({ name }) => !existing.has(name));
  const restorable = missing.flatMap(({ name, copied }) => (copied ? (stored.get(name) ?? []) : []));
  tell(
    users.filter(({ name }) => existing.has(name)),
    "These users exist already, and keep their passwords",
    (line) => transfer.notice(line),
  );
  tell(
    missing.filter(({ name, copied }) => !copied || !stored.has(name)),
    "The backup has no passwords for these users, so create them with odradek users create",
  );
  if (restorable.length === 0) return 0;
  if (options.zookeeper !== undefined) {
    await options.zookeeper.run(inCluster(clusterId, addUsers(transfer.isDryRun ? [] : restorable)));
    return restorable.length;
  }
  tell(restorable, "Passwords can only be restored through ZooKeeper. Add --zookeeper, or create these users again");
  return 0;
}

function* addUsers(users: readonly UserCredentials[]): Step<void> {
  for (const { name, credentials } of users)
    yield* changeConfig(userEntity(name), (current) =>
      [...current().keys()].some(isScram) ? undefined : new Map([...current(), ...Object.entries(credentials)]),
    );
}

async function restoreQuotas(
  transfer: Transfer,
  { manifest }: StoredAccess,
  { onLeftOut }: AccessTarget,
): Promise<number> {
  if (manifest.quotas.length === 0) return 0;
  const { client } = transfer.admin;
  const existing = new Map((await listQuotas(client)).map(({ entity, values }) => [quotaEntityText(entity), values]));
  let restored = 0;
  for (const { entity, values } of manifest.quotas) {
    const current = existing.get(quotaEntityText(entity)) ?? {};
    const changes = new Map<string, number>();
    for (const [key, value] of Object.entries(values)) {
      const found = isQuotaKey(key) ? current[key] : undefined;
      if (found === undefined) changes.set(key, value);
      else if (found !== value)
        transfer.notice(`The quota ${key} of ${quotaEntityText(entity)} stays ${found}, not ${value}.`);
    }
    if (changes.size === 0) continue;
    try {
      await alterQuotas(client, entity, changes, { validateOnly: transfer.isDryRun });
      restored++;
    } catch (error) {
      if (errorCode(error) !== "INVALID_REQUEST") throw error;
      onLeftOut(`This cluster does not support the quota of ${quotaEntityText(entity)}: ${toError(error).message}.`);
    }
  }
  return restored;
}

async function restoreAcls(transfer: Transfer, acls: readonly Acl[], { onLeftOut }: AccessTarget): Promise<number> {
  if (acls.length === 0) return 0;
  const admin = aclsThroughBrokers(transfer.admin.client);
  try {
    const listed = await listAcls(admin, [{}]);
    const existing = new Set(listed.map(aclKey));
    const missing = acls.filter((acl) => !existing.has(aclKey(acl)));
    if (!transfer.isDryRun)
      for (let at = 0; at < missing.length; at += ACLS_PER_REQUEST)
        await admin.add(missing.slice(at, at + ACLS_PER_REQUEST));
    // Only the operator knows whether resources that are newer than the backup still need them.
    if ([...listed, ...missing].some(isPlaceholder))
      transfer.notice(
        `The ACLs of ${PLACEHOLDER_PRINCIPAL} still close the resources that have no others. Check your ACLs with ` +
          `odradek acls list, and then run odradek acls remove --principal ${PLACEHOLDER_PRINCIPAL} --yes`,
      );
    return missing.length;
  } catch (error) {
    if (errorCode(error) !== "SECURITY_DISABLED") throw error;
    onLeftOut(`This cluster has no authorizer, so it is open to everyone: ${counted(acls.length, "ACL")} left out.`);
    return 0;
  }
}

const ACLS_PER_REQUEST = 1000;
