import { aclsThroughBrokers, listAcls } from "../../../admin/acls.ts";
import type { Admin } from "../../../admin/admin.ts";
import { listQuotas } from "../../../admin/quotas.ts";
import { ErrorCode, errorName } from "../../../kafka/protocol/error-codes.ts";
import { errorCode } from "../../../lib/error.ts";
import { readGroupSettings } from "../../backup/cluster-reads.ts";
import { orFailure } from "../../backup/save/attempts.ts";
import type { Configs } from "../../backup/topic-configs.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { readUserNames } from "../../backup/user-names.ts";
import type { FoundAccess, Reading } from "../plan/survey.ts";
import type { SelectedAccess } from "../select/selection.ts";

/** Reads only the kinds that are wanted, because each needs its own rights. */
export async function readAccess({ admin, options }: Transfer, wanted: SelectedAccess): Promise<FoundAccess> {
  const { client } = admin;
  const groups = wanted.groupConfigs.map(({ group }) => group);
  const acls = wanted.acls.length === 0 ? [] : await orFailure(listAcls(aclsThroughBrokers(client), [{}]));
  return {
    acceptsPasswords: options.zookeeper !== undefined,
    users: wanted.users.length === 0 ? [] : await orFailure(readUserNames(client)),
    quotas: wanted.quotas.length === 0 ? [] : await orFailure(listQuotas(client)),
    groupConfigs: groups.length === 0 ? new Map() : await orFailure(readGroupConfigs(admin, groups)),
    acls: errorCode(acls) === "SECURITY_DISABLED" ? "unsupported" : acls,
  };
}

async function readGroupConfigs(admin: Admin, groups: readonly string[]): Promise<FoundAccess["groupConfigs"]> {
  // Kafka 2.7.1 can't parse a request for a group's configs.
  if (errorCode(await orFailure(admin.cluster.configuredGroups())) === "ERR_UNSUPPORTED_VERSION") return "unsupported";
  const configs = new Map<string, Reading<Configs>>();
  for (const [group, { code, overrides }] of await readGroupSettings(admin, groups))
    configs.set(group, code === ErrorCode.NONE ? overrides : new Error(`the broker returned ${errorName(code)}`));
  return configs;
}
