import type { Case } from "../case.ts";
import { drive } from "../drivers/run.ts";
import { scaled } from "../scale.ts";
import { createPartitionsEverywhere, retried } from "../topics.ts";

const PARTITIONS = 10_000;
const FEW = 10;
const TOPIC = "idle";

/** The round trip of an incremental fetch that does not wait, in a large session and in a small one. */
export const sessionCase: Case = {
  id: "fetch-session-10000",
  title: "Incremental fetch, 10,000 idle partitions",
  topology: "one",
  peers: [],
  rounds: 5,
  warmups: 1,
  // The goal is equal times. Two measurements of the same round trip differ by up to a fifth.
  figures: [
    { key: "many", title: "", unit: "ms", better: "less", goal: 1.2, against: { key: "few", title: "10 partitions" } },
  ],
  prepare: async (contestant) => {
    await createPartitionsEverywhere(contestant, TOPIC, scaled(PARTITIONS));
    await retried(() => medianFetchMs(contestant.bootstrap, PARTITIONS));
  },
  run: async ({ bootstrap }) => ({
    many: await medianFetchMs(bootstrap, PARTITIONS),
    few: await medianFetchMs(bootstrap, FEW),
  }),
};

async function medianFetchMs(bootstrap: string, partitions: number): Promise<number> {
  const given = { op: "session", bootstrap, topic: TOPIC, partitions, count: 3000, seconds: 1 };
  return (await drive("replay", given))["p50Ms"] ?? Number.NaN;
}
