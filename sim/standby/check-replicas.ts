import { readFetched } from "../../src/kafka/client/fetch/fetched-batches.ts";
import { segmentFileName } from "../../src/kafka/log/files/names.ts";
import { isInternalTopic } from "../../src/kafka/protocol/internal-topics.ts";
import { must } from "../../src/lib/assert.ts";
import { isCompacted, segmentsIn, swapInProgress } from "../kafka/stored-logs.ts";
import { filesOfNode } from "../stored-files.ts";
import { Violation } from "../zookeeper/violation.ts";
import type { Site } from "./sites.ts";

/** The replicas of an idle cluster have the same records on disk. In a compacted topic, only each key's last one counts. */
export async function checkReplicas(site: Site): Promise<void> {
  const isSettled = (): boolean => site.brokers.every((node) => swapInProgress(filesOfNode(node)) === undefined);
  await site.world.run({ until: isSettled, withinMs: 10_000 });
  const expected = new Map<string, string>();
  for (const id of site.brokerIds) {
    const files = filesOfNode(site.node(id));
    for (const { topic, log } of must(site.running(id), `broker ${id}`).partitions) {
      if (isInternalTopic(topic)) continue;
      const { name, directory, endOffset } = log;
      const from = site.replicas.reduce(
        (most, one) => Math.max(most, one.log.name === name ? one.log.startOffset : 0),
        0,
      );
      const bytes = Buffer.concat(
        segmentsIn(files, name).map((base) =>
          must(files.read(`${directory}/${segmentFileName(base, "log")}`), "a segment"),
        ),
      );
      const { records } = readFetched({ topic, partition: 0, bytes, from, aborted: undefined });
      const lasting = new Map(records.map((one) => [isCompacted(name) ? String(one.key) : one.offset, one]));
      const lines = [...lasting.values()].map(
        (one) => `${one.offset}@${one.leaderEpoch}=${String(one.headers[0]?.value)}`,
      );
      const content = `${lines.toSorted().join(" ")} up to ${endOffset}`;
      if ((expected.get(name) ?? content) !== content)
        throw new Violation("replicas are equal", `${name} has ${content} on broker ${id}, and ${expected.get(name)}`);
      expected.set(name, content);
    }
  }
}
