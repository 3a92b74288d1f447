import type { KafkaClient } from "../../../../kafka/client/kafka-client.ts";
import type { EntityConfig } from "../../../../kafka/znodes/config.ts";
import { readAllConfigs } from "../../../../kafka/znodes/entity-configs.ts";
import { desanitizeName } from "../../../../kafka/znodes/names.ts";
import { ZooKeeperSession } from "../../../../kafka/znodes/zookeeper-session.ts";
import { withEnsemble } from "../../security/znodes.ts";
import type { Reach } from "../../survey/reach.ts";
import { withMembers } from "../settings.ts";
import { createSavedGroups, readSavedGroups, SAVED_GROUPS_TOPIC, writeSavedGroup } from "./saved-groups.ts";

/** Kafka 3.9 has no group configs, so its migration leaves them behind in ZooKeeper. */

/** By group id. A malformed znode is left out, as Odradek's brokers leave it out. */
export async function readGroupConfigs(reach: Reach): Promise<Map<string, EntityConfig>> {
  const { configs } = await withEnsemble({ ...reach, spec: withMembers(reach.spec) }, (client) =>
    new ZooKeeperSession(client).run(readAllConfigs("groups")),
  );
  const used = [...configs].filter(([, config]) => config.size > 0);
  return new Map(used.map(([name, config]) => [desanitizeName(name), config]));
}

/** Replaces what an abandoned migration has saved. */
export async function saveGroupConfigs(client: KafkaClient, configs: ReadonlyMap<string, EntityConfig>): Promise<void> {
  await client.metadata([SAVED_GROUPS_TOPIC]);
  const hasTopic = client.partitionsOf(SAVED_GROUPS_TOPIC).length > 0;
  if (configs.size === 0 && !hasTopic) return;
  await createSavedGroups(client);
  for (const [groupId, config] of configs)
    await writeSavedGroup(client, groupId, { configs: Object.fromEntries(config) });
  for (const groupId of (await readSavedGroups(client)).keys())
    if (!configs.has(groupId)) await writeSavedGroup(client, groupId, null);
}
