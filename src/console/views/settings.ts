import type { Admin } from "../../admin/admin.ts";
import { configsOf } from "../../admin/configs.ts";
import { checkDeadLetterTopic, type DeadLetterTopic } from "../../admin/dead-letters/topic.ts";
import { groupConfigs } from "../../admin/group-configs.ts";
import type { DescribedConfig } from "../../kafka/client/admin/cluster-admin.ts";
import { mentionsSecret } from "../../lib/text/secrets.ts";

/** The settings of topics and groups, sorted by name. */

export interface Setting {
  readonly name: string;
  /** Null if it is sensitive. */
  readonly value: string | null;
  readonly source: string;
  readonly sensitive: boolean;
}

export interface GroupSettings {
  readonly settings: Setting[];
  readonly deadLetterTopic: DeadLetterTopic | null;
}

export async function topicSettings({ cluster }: Admin, name: string): Promise<Setting[]> {
  return (await configsOf(cluster, { type: "topic", name })).map(settingOf);
}

export async function groupSettings(admin: Admin, group: string): Promise<GroupSettings> {
  const configs = await groupConfigs(admin, group);
  return { settings: configs.map(settingOf), deadLetterTopic: (await checkDeadLetterTopic(admin, configs)) ?? null };
}

function settingOf(entry: DescribedConfig): Setting {
  const sensitive = entry.sensitive || mentionsSecret(entry.name);
  return { name: entry.name, value: sensitive ? null : entry.value, source: entry.source, sensitive };
}
