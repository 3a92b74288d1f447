import { aclToFields } from "../../src/kafka/protocol/acl-fields.ts";
import type { Acl } from "../../src/kafka/protocol/acls.ts";
import { createAcls } from "../../src/kafka/protocol/messages/create-acls.ts";
import { must } from "../../src/lib/assert.ts";
import type { Case, Figure } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { planOdradek } from "../contestants/deployment.ts";
import { drive } from "../drivers/run.ts";
import { scaled } from "../scale.ts";
import { connectTo, deleteTopic, withTopic } from "../topics.ts";
import { createFilledTopic, FETCH, readThrough, RECORDS } from "./consume.ts";
import { burst, BURST_FILLS_GIGABYTES } from "./produce.ts";

const figures: readonly Figure[] = [
  { key: "megabytesPerSecond", title: "throughput", unit: "MB/s", better: "more", reach: 1 },
  { key: "cpu", title: "CPU of all brokers per GB", unit: "s/GB", better: "less" },
];

const produceOverTls: Case = {
  id: "tls-produce",
  title: "produce over TLS, acks=all, 1 KB",
  topology: "tls",
  core: false,
  kraft: false,
  rounds: 5,
  // The JVMs are new.
  warmups: 4,
  fillsGigabytes: BURST_FILLS_GIGABYTES,
  figures,
  run: (contestant, meter) =>
    withTopic(contestant, "produce", 12, () => meter(() => burst(contestant, "produce", 1024, contestant.overTls))),
};

const consumeOverTls: Case = {
  id: "tls-consume",
  title: "consume over TLS, from the page cache",
  topology: "tls",
  core: false,
  kraft: false,
  rounds: 5,
  warmups: 3,
  fillsGigabytes: 0.5,
  figures,
  prepare: (contestant) => createFilledTopic(contestant, "cold"),
  clean: (contestant) => deleteTopic(contestant, "cold"),
  run: async (contestant, meter) => {
    await readThrough(contestant, "cold");
    return meter(() =>
      drive("consume", { topic: "cold", records: scaled(RECORDS), consumers: 1, ...FETCH, ...contestant.overTls }),
    );
  },
};

const ACLS = 10_000;
const ACLS_IN_A_REQUEST = 500;

/** Five users on each of 2,000 literal and prefixed patterns. The first ACL lets everyone use the topic. */
function aclAt(index: number): Acl {
  const pattern = Math.floor(index / 5);
  return {
    resourceType: "Topic",
    name: pattern === 0 ? "produce" : `team-${pattern}`,
    patternType: pattern % 2 === 0 ? "Literal" : "Prefixed",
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

/** An Odradek cluster without an authorizer, which runs the same load in each round. */
let open: Contestant | undefined;

async function produceWithoutAcls(): Promise<number> {
  const cluster = must(open, "the cluster without an authorizer");
  const measured = await withTopic(cluster, "produce", 12, () => burst(cluster, "produce", 1024));
  return measured["megabytesPerSecond"] ?? Number.NaN;
}

const produceWithAcls: Case = {
  id: "acls-produce",
  title: "produce with 10,000 ACLs, acks=all, 1 KB",
  topology: "acls",
  core: false,
  kraft: false,
  rounds: 7,
  warmups: 2,
  fillsGigabytes: BURST_FILLS_GIGABYTES,
  figures: [
    ...figures,
    {
      key: "megabytesPerSecond",
      title: "throughput against Odradek without an authorizer",
      unit: "MB/s",
      better: "more",
      reach: 0.95,
      against: "open",
    },
  ],
  prepare: async (contestant) => {
    await addAcls(contestant);
    if (contestant.name !== "odradek") return;
    open = await planOdradek("three");
    open.launch();
    await open.serving();
    // The harness warms up only the contestants.
    await produceWithoutAcls();
  },
  clean: async () => {
    await open?.kill();
    open?.remove();
    open = undefined;
  },
  run: (contestant, meter) =>
    withTopic(contestant, "produce", 12, () => meter(() => burst(contestant, "produce", 1024))),
  references: { open: produceWithoutAcls },
};

export const securityCases: readonly Case[] = [produceOverTls, consumeOverTls, produceWithAcls];
