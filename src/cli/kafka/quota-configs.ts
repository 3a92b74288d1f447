import type { ConfigEdit } from "../../admin/configs.ts";
import { alterQuotas, listQuotas, parseQuotaValue, quotaOf } from "../../admin/quotas.ts";
import { slipText } from "../../admin/rules/slip-texts.ts";
import { quotaSlip } from "../../admin/rules/slips.ts";
import { alterScramUser, describeScramUsers } from "../../kafka/client/admin/scram-users.ts";
import {
  ANY_NAME,
  checkEntity,
  checkQuotaChanges,
  ENTITY_PARTS,
  invalidQuota,
  isQuotaKey,
  type QuotaChanges,
  type QuotaEntity,
  type QuotaFilter,
} from "../../kafka/protocol/quotas.ts";
import { isScram } from "../../kafka/security/sasl/mechanism.ts";
import { changeConfig, createPersistentPaths, readConfig } from "../../kafka/znodes/operations.ts";
import { configEntityOf, findEntityConfigs, withQuotaChanges, type FoundConfigs } from "../../kafka/znodes/quotas.ts";
import type { ZooKeeperSession } from "../../kafka/znodes/zookeeper-session.ts";
import { must } from "../../lib/assert.ts";
import { javaDouble } from "../../lib/config/key.ts";
import { UsageError } from "../../lib/error.ts";
import { withAdmin, type AdminIo } from "../connection/admin-session.ts";
import { sessionOptions } from "./admin-connection.ts";
import type { GivenOptions } from "./jopt.ts";
import { entityText, updatedText, type Selection } from "./quota-entities.ts";
import { credentialChanges, credentialsLine, storedCredentials } from "./user-configs.ts";
import { inZooKeeper } from "./with-zookeeper.ts";
import { requireSet } from "./zookeeper-configs.ts";

/**
 * kafka-configs.sh for users, clients and addresses. With --zookeeper it needs no broker, so that the brokers' own user
 * can be made first. Source of the outputs: ConfigCommand.scala of Apache Kafka 2.7.1.
 */

export async function describeEntities({ filter }: Selection, options: GivenOptions, io: AdminIo): Promise<void> {
  const connect = options.one("zookeeper");
  if (connect !== undefined) {
    const { found, errors } = await inZooKeeper(connect, options, io.host, (zookeeper) =>
      readZnodes(zookeeper, filter),
    );
    for (const { entity, config } of found) {
      const shown = [...config].map(([key, value]) => `${key}=${value}`).join(",");
      io.out(`Configs for ${entityText(entity, "default")} are ${shown}`);
    }
    for (const error of errors) io.err(error.message);
    return;
  }
  await withAdmin(io, await sessionOptions(options, io), async ({ client }) => {
    for (const { entity, values } of await listQuotas(client, filter)) {
      const shown = Object.entries(values).map(([key, value]) => `${key}=${javaDouble(value)}`);
      io.out(`Quota configs for ${entityText(entity, "the default")} are ${shown.join(", ")}`);
    }
    const { user, clientId } = filter;
    if (user === undefined || user === null || clientId !== undefined) return;
    for (const one of await describeScramUsers(client, user === ANY_NAME ? undefined : user))
      io.out(credentialsLine(one));
  });
}

/** An entity that is named in full is shown even if it has no config. */
async function readZnodes(zookeeper: ZooKeeperSession, filter: QuotaFilter): Promise<FoundConfigs> {
  const entity = namedEntity(filter);
  if (entity === undefined) return zookeeper.run(findEntityConfigs(filter));
  checkEntity(entity);
  return { found: [{ entity, config: await zookeeper.run(readConfig(configEntityOf(entity))) }], errors: [] };
}

function namedEntity(filter: QuotaFilter): QuotaEntity | undefined {
  return ENTITY_PARTS.some((part) => filter[part] === ANY_NAME) ? undefined : (filter as QuotaEntity);
}

export async function alterEntity(
  selection: Selection,
  edit: ConfigEdit,
  options: GivenOptions,
  io: AdminIo,
): Promise<void> {
  const entity = must(namedEntity(selection.filter), "validated entity");
  const quotas = quotaChanges(edit);
  checkQuotaChanges(entity, quotas);
  const credentials = credentialChanges(edit);
  const hasCredentials = credentials.set.length + credentials.remove.length > 0;
  const user = entity.clientId === undefined ? (entity.user ?? undefined) : undefined;
  if (hasCredentials && user === undefined)
    throw new UsageError("SCRAM credentials belong to one named user, without a client");
  const slip = [...quotas.values()].some((value) => value !== null) ? quotaSlip(entity) : undefined;
  if (slip !== undefined) io.err(`Warning: ${slipText(slip)}`);

  const connect = options.one("zookeeper");
  if (connect !== undefined) {
    const stored = await storedCredentials(io.host, credentials.set);
    await inZooKeeper(connect, options, io.host, async (zookeeper) => {
      // If this fails, so does the next step, with a better message.
      await zookeeper.client.createChroot();
      await zookeeper.run(createPersistentPaths());
      await zookeeper.run(
        changeConfig(configEntityOf(entity), (current) => {
          requireSet(edit.unset, [...current().keys()]);
          const next = withQuotaChanges(current(), quotas);
          for (const mechanism of credentials.remove) next.delete(mechanism);
          return new Map([...next, ...stored]);
        }),
      );
    });
    io.out(`Completed updating config for entity: ${entityText(entity, "default")}.`);
    return;
  }
  if (hasCredentials && quotas.size > 0)
    throw invalidQuota("a broker can't change quotas and SCRAM credentials at once; run one command for each");
  await withAdmin(io, await sessionOptions(options, io), async ({ client }) => {
    if (hasCredentials && user !== undefined) return alterScramUser(client, user, credentials);
    if (edit.unset.length > 0) requireSet(edit.unset, Object.keys((await quotaOf(client, entity)).values));
    return alterQuotas(client, entity, quotas);
  });
  io.out(updatedText(selection));
}

/** The value of an unknown key is not parsed, so that no message shows it: it may be a password. */
function quotaChanges({ set, unset }: ConfigEdit): QuotaChanges {
  const added = [...set].map(([key, text]) => [key, isQuotaKey(key) ? parseQuotaValue(key, text) : NaN] as const);
  return new Map([...added, ...unset.map((key) => [key, null] as const)].filter(([key]) => !isScram(key)));
}
