import { listQuotas } from "../../../admin/quotas.ts";
import { readGroupSettings, readSettings } from "../../backup/cluster-reads.ts";
import { orFailure } from "../../backup/save/attempts.ts";
import { selectorOf } from "../../backup/selection.ts";
import { REQUESTS_AT_ONCE } from "../../backup/transfer.ts";
import { readUserNames } from "../../backup/user-names.ts";
import type { TopicDescription } from "../../../kafka/client/admin/cluster-admin.ts";
import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { committedOffsets } from "../../restore/survey/group-requests.ts";
import { SCHEMAS_TOPIC } from "../../../schemas/topic.ts";
import { readAcls } from "../apply/access.ts";
import { currentCopies, movedGroups } from "../cuts.ts";
import type { CutManifest } from "../journal.ts";
import type { Source } from "../site.ts";
import { accessNeeds, type Need } from "./access.ts";
import { importCommands, planSchemas, type Move, type SchemaPlan } from "./schemas.ts";

/** Finds what the applications of a move need besides their topics and offsets. It changes nothing. */

export async function findNeeds(move: Move): Promise<Need[]> {
  const { cut, standby, source } = move;
  const [state, schemas, access, shared] = await Promise.all([
    orUnknown("whether the Kafka Streams topics have moved", stateInOtherMoves(standby, cut)),
    planSchemas(move),
    orUnknown("which users, ACLs and quotas this cluster lacks", surveyAccess(standby, cut)),
    surveyShared(source, cut),
  ]);
  return [...state, ...access, ...schemaNeeds(schemas), ...shared];
}

async function orUnknown(what: string, needs: Promise<Need[]>): Promise<Need[]> {
  const found = await orFailure(needs);
  return found instanceof Error ? [{ text: `It is unknown ${what}: ${found.message}.` }] : found;
}

async function stateInOtherMoves({ admin }: Source, { streamsTopicsLeft = [] }: CutManifest): Promise<Need[]> {
  const following = [...(await readSettings(admin, streamsTopicsLeft))].filter(
    ([, { overrides }]) => STANDBY_CONFIG in overrides,
  );
  if (following.length === 0) return [];
  const names = someOf(following.map(([name]) => name));
  return [{ text: `Another move still follows ${names}. Take over there too before you start that application.` }];
}

async function surveyShared(source: Source | undefined, cut: CutManifest): Promise<Need[]> {
  if (source === undefined)
    return [{ text: "Without the source, it is unknown which groups and transactions use other topics." }];
  return [
    ...(await orUnknown("which groups use other topics", sharedGroups(source, cut))),
    ...(await orUnknown("which transactions use other topics", sharedTransactions(source, cut))),
  ];
}

async function surveyAccess(standby: Source, cut: CutManifest): Promise<Need[]> {
  const { admin } = standby;
  const configured = new Set(cut.groupConfigs.map(({ group }) => group));
  const [users, acls, quotas, settings] = await Promise.all([
    readUserNames(admin.client),
    readAcls(standby),
    listQuotas(admin.client),
    readGroupSettings(
      admin,
      movedGroups(cut).filter((group) => configured.has(group)),
    ),
  ]);
  const groupConfigs = new Map([...settings].map(([group, { overrides }]) => [group, overrides]));
  return accessNeeds(cut, { users, acls, quotas, groupConfigs });
}

function schemaNeeds({ missing, unexplained }: SchemaPlan): Need[] {
  const needs: Need[] = [];
  if (missing.length > 0)
    needs.push({
      text:
        "The records have schema ids that this cluster's registry lacks. Import them before it gives those ids to other " +
        "schemas. Set FROM and TO to the URLs of the source's registry and of this one, and run:",
      shellCommands: missing.flatMap(importCommands),
    });
  if (unexplained.length > 0)
    needs.push({
      text:
        `Records of ${someOf(unexplained)} seem to have schema ids, but the source's topic ${SCHEMAS_TOPIC} is missing or ` +
        "out of reach. Let the applications keep their registry, or import its schemas with their ids.",
    });
  return needs;
}

async function sharedGroups({ admin }: Source, cut: CutManifest): Promise<Need[]> {
  const isSelected = selectorOf(cut.selection);
  const groups = new Map(currentCopies(cut).flatMap((copy) => copy.groups.map((one) => [one.group, one])));
  const others = new Map<string, string[]>();
  await forEach([...groups.values()], REQUESTS_AT_ONCE, async (stored) => {
    const topics = new Set((await committedOffsets(admin, stored)).map(({ topic }) => topic));
    others.set(
      stored.group,
      [...topics].filter((topic) => !isSelected(topic)),
    );
  });
  return [...groups.keys()].flatMap((group) => {
    const topics = others.get(group) ?? [];
    if (topics.length === 0) return [];
    return { text: `Group ${group} also has offsets in ${someOf(topics.toSorted())}, which this move leaves behind.` };
  });
}

/** A partition remembers the producers that have written to it lately, by default for a day. */
async function sharedTransactions({ admin: { cluster, transactions } }: Source, cut: CutManifest): Promise<Need[]> {
  if (!currentCopies(cut).some(({ partitions }) => partitions.some((one) => one.hasTransactions))) return [];
  const isSelected = selectorOf(cut.selection);
  const partitionsOf = ({ name: topic, partitions }: TopicDescription) =>
    partitions.map(({ index: partition }) => ({ topic, partition }));
  const producers = await transactions.producers((await cluster.topics({ internal: false })).flatMap(partitionsOf));
  const byId = Map.groupBy(producers, ({ producerId }) => String(producerId));
  return (await transactions.list()).flatMap(({ transactionalId, producerId }) => {
    const topics = [...new Set(byId.get(String(producerId))?.map(({ topic }) => topic))].toSorted();
    const others = topics.filter((topic) => !isSelected(topic));
    if (others.length === 0 || others.length === topics.length) return [];
    return {
      text:
        `Transactional ID ${transactionalId} also writes to ${someOf(others)}, which this move leaves behind. ` +
        "A transaction cannot span two clusters.",
    };
  });
}
