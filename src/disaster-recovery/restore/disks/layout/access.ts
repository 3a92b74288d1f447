import type { Configs } from "../../../backup/topic-configs.ts";
import type { ConfigEntity } from "../../../../kafka/znodes/config.ts";
import { defaultEntity, sanitizeName } from "../../../../kafka/znodes/names.ts";
import { paths } from "../../../../kafka/znodes/paths.ts";
import { configEntityOf, withQuotaChanges } from "../../../../kafka/znodes/quotas.ts";
import { userEntity } from "../../../../kafka/znodes/users.ts";
import type { NewZnode, SettingChanges } from "../../../recover/orders.ts";
import { settingZnodes } from "../../../recover/plan/settings.ts";
import { stepsOf, type RestorePlan } from "../../plan/steps.ts";
import { entityConfigsIn, type TargetCluster } from "../cluster.ts";

/** The znodes for the plan's defaults, group configs, users, quotas and ACLs. A user's passwords and quotas share one. */
export function accessZnodes(target: TargetCluster, plan: RestorePlan): NewZnode[] {
  const configOf = entityConfigsIn(target.metadata);
  const changes = new Map<string, SettingChanges["configs"][number]>();
  const add = (entity: ConfigEntity, added: Configs): void => {
    const path = paths.config(entity.type, entity.name);
    const values = { ...changes.get(path)?.values, ...added };
    changes.set(path, { entity, values, keptKeys: Object.keys(configOf(entity)) });
  };
  for (const { user } of stepsOf(plan, "add-user")) add(userEntity(user.name), user.credentials);
  for (const { entity, values } of stepsOf(plan, "add-quota"))
    add(configEntityOf(entity), Object.fromEntries(withQuotaChanges(new Map(), new Map(Object.entries(values)))));
  for (const { group, configs } of stepsOf(plan, "add-group-configs"))
    add({ type: "groups", name: sanitizeName(group) }, configs);
  const { clusterDefaults = {}, otherDefaultKeys = [] } = target.metadata;
  const defaults = stepsOf(plan, "add-defaults").map(({ configs: values }) => ({
    entity: { type: "brokers", name: defaultEntity } as const,
    values,
    keptKeys: [...Object.keys(clusterDefaults), ...otherDefaultKeys],
  }));
  const addedAcls = stepsOf(plan, "add-acl").map(({ acl }) => acl);
  return settingZnodes(target, { configs: [...defaults, ...changes.values()], addedAcls, removedAcls: [] });
}
