import { must } from "../../../lib/assert.ts";
import { lineIf } from "../../../lib/text/wording.ts";
import { isStreamsTopic, streamsOwnerOf } from "../../../kafka/protocol/streams-topics.ts";
import { writesRecords, type Planning, type RestorePlan } from "./actions.ts";

/** Kafka Streams keeps an application's state in internal topics, and a copy of it on the application's own disks. */

export interface Application {
  /** Its `application.id`. */
  readonly group: string;
  readonly internal: readonly string[];
  /** The topics in which it has offsets. */
  readonly reads: ReadonlySet<string>;
}

/** The groups of the backup or of a replaced topic that have internal topics. */
export function findApplications({ manifest, survey, options }: Planning): Application[] {
  if (options.newName !== undefined) return [];
  const names = new Set([...survey.topicNames, ...manifest.topics.map(({ name }) => name)]);
  const candidates = [...names].filter(isStreamsTopic).toSorted();
  if (candidates.length === 0) return [];
  const reads = new Map<string, Set<string>>();
  for (const { name, groups } of [...manifest.topics, ...survey.replacements.map(({ present }) => present)])
    for (const { group } of groups) reads.getOrInsertComputed(group, () => new Set()).add(name);
  return [...Map.groupBy(candidates, (topic) => streamsOwnerOf(topic, reads))].flatMap(([group, internal]) =>
    group === undefined ? [] : { group, internal, reads: must(reads.get(group), "the group's topics") },
  );
}

/** For those whose topics get records. */
export function describeApplications(applications: readonly Application[], plan: RestorePlan): string[] {
  const restored = new Set(plan.topics.filter(writesRecords).map(({ topic }) => topic.name));
  return applications
    .filter(({ internal, reads }) => [...internal, ...reads].some((name) => restored.has(name)))
    .map(({ group, internal }) => {
      const leftOut = internal.filter((name) => !plan.topics.some(({ topic }) => topic.name === name));
      return [
        `Group ${group} is a Kafka Streams application, which keeps its state in ${internal.join(", ")}.`,
        ...lineIf(
          leftOut.length > 0,
          `This restore leaves out ${leftOut.join(", ")}, so that state stays as it is. To restore it too, add --topic for each.`,
        ),
        `Before you start the application, delete its local state on each of its machines: the folder ${group} in its state.dir.`,
      ].join(" ");
    });
}
