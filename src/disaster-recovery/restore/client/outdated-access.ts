import { aclKey, quotaEntityText } from "../../backup/access-keys.ts";
import { ignoreDamage, readVersionFile, type UserCredentials } from "../../backup/format/manifest.ts";
import { orFailure } from "../../backup/save/attempts.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { readAllConfigs } from "../../../kafka/znodes/entity-configs.ts";
import { inCluster } from "../../../kafka/znodes/in-cluster.ts";
import { desanitizeName } from "../../../kafka/znodes/names.ts";
import { someOf } from "../../../lib/text/wording.ts";
import type { Reading } from "../plan/survey.ts";
import { NO_ACCESS, type SelectedAccess, type Selection } from "../select/selection.ts";
import { readAccess } from "./survey.ts";

/** Bounds the files that each run reads. */
const VERSIONS_READ_MAX = 200;

/**
 * A restore removes and replaces nothing, so its target keeps the access that the source has withdrawn. Only what the source
 * once had is named, because the target also has users and ACLs of its own.
 */
export async function warnOfOutdatedAccess(
  transfer: Transfer,
  selection: Selection,
  clusterId: string | null,
): Promise<void> {
  const withdrawn = await readWithdrawn(transfer, selection);
  const { acls, users, quotas } = await readAccess(transfer, withdrawn);
  const warn = (what: string, names: Reading<string[]>, advice: string): void => {
    if (names instanceof Error)
      transfer.notice(`Failed to check whether this cluster still has ${what}: ${names.message}.`);
    else if (names.length > 0) transfer.notice(`This cluster still has ${what}: ${someOf(names)}. ${advice}`);
  };
  const staleAcls = stillPresent(
    withdrawn.acls,
    acls === "unsupported" ? [] : acls,
    aclKey,
    ({ permission, principal, operation, resourceType, name }) =>
      `${permission} ${principal} ${operation} on ${resourceType} ${name}`,
  );
  warn("ACLs that the source has removed", staleAcls, "Remove them with odradek acls remove.");
  const staleUsers = stillPresent(
    withdrawn.users.map(({ name }) => name),
    users,
    String,
  );
  warn("users that the source has deleted", staleUsers, "Delete them with odradek users delete.");
  warn(
    "quotas that the source has removed",
    stillPresent(withdrawn.quotas, quotas, quotaKey),
    "Remove them with odradek quotas remove.",
  );
  const stalePasswords = await orFailure(usersWithPasswords(transfer, clusterId, withdrawn.credentials));
  warn("passwords that the source has changed", stalePasswords, "Replace them with odradek users set-password.");
}

function quotaKey({ entity }: SelectedAccess["quotas"][number]): string {
  return quotaEntityText(entity);
}

function stillPresent<T>(
  withdrawn: readonly T[],
  present: Reading<readonly T[]>,
  keyOf: (item: T) => string,
  textOf = keyOf,
): Reading<string[]> {
  if (present instanceof Error) return present;
  const keys = new Set(withdrawn.map(keyOf));
  return present.filter((item) => keys.has(keyOf(item))).map(textOf);
}

/** Collects the items of earlier versions that the `current` one lacks. */
function collector<T>(
  current: readonly T[],
  keyOf: (item: T) => string,
): { items: T[]; add(earlier: readonly T[]): void } {
  const seen = new Set(current.map(keyOf));
  const items: T[] = [];
  const add = (earlier: readonly T[]): void => {
    for (const item of earlier) {
      if (!seen.has(keyOf(item))) items.push(item);
      seen.add(keyOf(item));
    }
  };
  return { items, add };
}

async function readWithdrawn(
  { host: { disk } }: Transfer,
  { manifest, options, access }: Selection,
): Promise<SelectedAccess> {
  const names = new Set(access.users.filter(({ copied }) => copied).map(({ name }) => name));
  const eachPassword = (all: readonly UserCredentials[]): UserCredentials[] =>
    all
      .filter(({ name }) => names.has(name))
      .flatMap(({ name, credentials }) =>
        Object.entries(credentials).map((entry) => ({ name, credentials: Object.fromEntries([entry]) })),
      );
  const acls = collector(access.acls, aclKey);
  const users = collector(access.users, ({ name }) => name);
  const quotas = collector(access.quotas, quotaKey);
  const passwords = collector(eachPassword(access.credentials), (one) => JSON.stringify(one));
  for (const sinceMs of manifest.versions.slice(-VERSIONS_READ_MAX, -1)) {
    const version = (await readVersionFile(disk, options.directory, sinceMs).catch(ignoreDamage)) ?? NO_ACCESS;
    acls.add(version.acls);
    users.add(version.users);
    quotas.add(version.quotas);
    passwords.add(eachPassword(version.credentials));
  }
  return { ...NO_ACCESS, acls: acls.items, users: users.items, quotas: quotas.items, credentials: passwords.items };
}

/** Only a restore through ZooKeeper can have written them. */
async function usersWithPasswords(
  { options: { zookeeper } }: Transfer,
  clusterId: string | null,
  passwords: readonly UserCredentials[],
): Promise<string[]> {
  if (zookeeper === undefined || passwords.length === 0) return [];
  const { configs } = await zookeeper.run(inCluster(clusterId, readAllConfigs("users")));
  const present = new Map(Array.from(configs, ([name, config]) => [desanitizeName(name), config]));
  const valid = passwords.filter(({ name, credentials }) =>
    Object.entries(credentials).some(([mechanism, stored]) => present.get(name)?.get(mechanism) === stored),
  );
  return [...new Set(valid.map(({ name }) => name))];
}
