import { aclToFields } from "../../src/kafka/protocol/acl-fields.ts";
import type { Acl } from "../../src/kafka/protocol/acls.ts";
import { createAcls } from "../../src/kafka/protocol/messages/create-acls.ts";
import { must } from "../../src/lib/assert.ts";
import { cpuPerGigabyte, throughput, type Case, type Load } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { drive } from "../drivers/run.ts";
import { scaled } from "../scale.ts";
import { connectTo, ROUND_TOPIC_PREFIX, withTopic } from "../topics.ts";
import { WARM_TOPIC } from "../warm-up.ts";
import { consumeFilled, fromPageCache } from "./consume.ts";
import { produce, PRODUCING, replayProduce, smallBatches, smallRequests } from "./produce.ts";

const smallBatchesOverTls: Load = async (contestant) => {
  const { records = 0 } = await smallBatches(contestant, contestant.overTls);
  await drive("consume", { topic: WARM_TOPIC, records, ...contestant.overTls });
  await produce(contestant, WARM_TOPIC, 1024, { records: scaled(40_000), ...contestant.overTls });
};

const tlsProduceCase: Case = {
  ...PRODUCING,
  id: "tls-produce",
  title: "Produce 1 KB over TLS, librdkafka",
  core: true,
  warmWith: [smallBatchesOverTls],
  figures: [throughput(), cpuPerGigabyte(0.6)],
  run: (contestant, meter) =>
    withTopic(contestant, 12, (topic) => meter(() => produce(contestant, topic, 1024, contestant.overTls))),
};

const tlsReplicationCase: Case = {
  ...tlsProduceCase,
  peers: ["apache"],
  id: "tls-replication",
  title: "Produce 1 KB with TLS between brokers too, librdkafka",
  core: false,
  topology: "tls",
  figures: [throughput(), cpuPerGigabyte(1)],
};

const tlsConsumeCase: Case = {
  ...fromPageCache((contestant, records) =>
    consumeFilled(contestant, { records: Math.floor(records / 2), ...contestant.overTls }),
  ),
  id: "tls-consume",
  title: "Consume over TLS, librdkafka",
  core: true,
  warmWith: [smallBatchesOverTls],
  figures: [throughput(), cpuPerGigabyte(1)],
};

const ACLS = 10_000;
const ACLS_IN_A_REQUEST = 500;

/** Five users on each of 2,000 literal and prefixed patterns. The first ACL lets everyone use each round's topic. */
function aclAt(index: number): Acl {
  const pattern = Math.floor(index / 5);
  return {
    resourceType: "Topic",
    name: pattern === 0 ? ROUND_TOPIC_PREFIX : `team-${pattern}`,
    patternType: pattern % 2 === 0 ? "Prefixed" : "Literal",
    principal: index === 0 ? "User:ANONYMOUS" : `User:user-${index}`,
    host: "*",
    operation: "All",
    permission: "Allow",
  };
}

async function addAcls(contestant: Contestant): Promise<void> {
  const broker = await connectTo(must(contestant.bootstrap.split(",")[0], "a broker"));
  try {
    for (let first = 0; first < scaled(ACLS); first += ACLS_IN_A_REQUEST) {
      const creations = Array.from({ length: ACLS_IN_A_REQUEST }, (_, index) => {
        const fields = aclToFields(aclAt(first + index));
        return { ...fields, resourcePatternType: fields.patternType };
      });
      const { results } = await broker.send(createAcls, 2, { creations });
      if (results.some(({ errorCode }) => errorCode !== 0)) throw new Error(`${contestant.name} refuses an ACL`);
    }
  } finally {
    broker.close();
  }
}

const aclsCase: Case = {
  ...PRODUCING,
  id: "acls-produce",
  title: "Produce 1 KB with 10,000 ACLs, replay",
  topology: "acls",
  peers: ["open"],
  rounds: 7,
  warmWith: [smallRequests.none],
  figures: [throughput(0.95), cpuPerGigabyte()],
  prepare: async (contestant) => {
    if (contestant.topology === "acls") await addAcls(contestant);
  },
  run: (contestant, meter) => withTopic(contestant, 12, (topic) => meter(() => replayProduce(contestant, topic, 1024))),
};

export const securityCases: readonly Case[] = [tlsProduceCase, tlsConsumeCase, tlsReplicationCase, aclsCase];
