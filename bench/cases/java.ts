import { cpuPerGigabyte, throughput, type Case } from "../case.ts";
import { javaConsume, javaProduce, toolsClassPath } from "../drivers/java.ts";
import { scaled } from "../scale.ts";
import { withTopic } from "../topics.ts";
import { FILLED_TOPIC, fromPageCache } from "./consume.ts";
import { smallBatches, smallRequests } from "./produce.ts";

const RECORDS = 150_000;
const SIZE = 1024;

export const javaProduceCase: Case = {
  id: "produce-java",
  title: "Produce 1 KB, Java client",
  topology: "three",
  peers: ["apache"],
  rounds: 3,
  warmWith: [smallRequests.none, smallBatches],
  fillsGigabytes: 1,
  figures: [throughput(1), cpuPerGigabyte(1)],
  prepare: async () => void (await toolsClassPath()),
  run: (contestant, meter) =>
    withTopic(contestant, 12, (topic) =>
      meter(() => javaProduce({ bootstrap: contestant.bootstrap, topic, records: scaled(RECORDS), size: SIZE })),
    ),
};

export const javaConsumeCase: Case = {
  // Reads only half: once one partition is at its end, this client fetches it alone, and fetches nothing else from
  // that broker until fetch.max.wait.ms has passed.
  ...fromPageCache(({ bootstrap }, records) =>
    javaConsume({ bootstrap, topic: FILLED_TOPIC, records: Math.floor(records / 2) }),
  ),
  id: "consume-java",
  title: "Consume from the page cache, Java client",
  figures: [throughput()],
};
