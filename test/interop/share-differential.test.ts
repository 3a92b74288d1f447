import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { SEED_OFFSET } from "../support/harness/seed.ts";
import { must } from "../../src/lib/assert.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { JVM_MS_MAX, NEWEST_KAFKA } from "../support/apache/newest-kafka.ts";
import { shortOrFull } from "../support/harness/iterations.ts";
import { inclusiveRange, transcript, type Sequence } from "../support/share-requests/conversation.ts";
import { generatedDeliveries } from "../support/share-requests/generated-deliveries.ts";
import { generatedGroup } from "../support/share-requests/generated-groups.ts";
import { SCRIPTED_DEAD_LETTERS } from "../support/share-requests/scripted-dead-letters.ts";
import { SCRIPTED_DELIVERIES } from "../support/share-requests/scripted-deliveries.ts";
import { SCRIPTED_GROUPS } from "../support/share-requests/scripted-groups.ts";
import { startApacheTarget, startOurTarget } from "../support/share-requests/target.ts";

/**
 * Sends the same requests of share groups to Odradek and to the newest Apache Kafka, and compares the responses.
 * They must be equal, except for the intended differences below, and for what the protocol leaves open:
 *
 * - Error messages, leader hints and epochs, the order of lists, and whether a fetch lists a partition with no news.
 * - The numbers of member epochs, how many heartbeats an assignment takes, and which member gets which partition.
 * - How adjacent acquired offsets are divided into ranges.
 * - In generated sequences, how many fetches it takes to get released records, the rest of a batch, or the records
 *   around a transaction or a deletion. Their offsets and delivery counts are compared; those of markers are not.
 */

const classPath = await apacheKafkaClassPath(NEWEST_KAFKA);

type Differences = Readonly<Record<string, { readonly ours: string; readonly apache: string }>>;

const acquired = (range: string) => `[0: ${range} #1, locked 600000 ms]`;
const position = (start: number, lag: number) => `[X:0 with id at ${start} lag ${lag}]`;
const HOLDS_JOBS = { "unfinished jobs": { ours: "2", apache: "0" } };

/** By sequence and request. docs/reference/differences.md describes them. */
const INTENDED: Readonly<Record<string, Differences>> = {
  deletedRecords: { "b fetches": { ours: acquired("8-9"), apache: acquired("6-9") } },
  lettersNotEnabled: HOLDS_JOBS,
  lettersTooLarge: HOLDS_JOBS,
  lettersToCompactedTopic: HOLDS_JOBS,
  lettersToMissingTopic: HOLDS_JOBS,
  lettersWithoutPrefix: HOLDS_JOBS,
  malformedAcknowledgements: {
    "acknowledge no batch": { ours: "[0: OK]", apache: "[]" },
    "acknowledge ranges that share an offset": { ours: "[0: INVALID_REQUEST]", apache: "[0: INVALID_RECORD_STATE]" },
    "fetch with ranges that share an offset": {
      ours: "[0: acknowledged with INVALID_REQUEST]",
      apache: "[0: acknowledged with INVALID_RECORD_STATE]",
    },
    "offsets when all is finished": { ours: position(8, 0), apache: position(6, 0) },
  },
  oddFetches: {
    'open with {"groupId":""}': { ours: "[]", apache: "[0: UNKNOWN_SERVER_ERROR]" },
    'open with {"groupId":"absent"}': { ours: "[]", apache: "[0: UNKNOWN_SERVER_ERROR]" },
    'open with {"shareAcquireMode":2}': { ours: "INVALID_REQUEST", apache: "UNKNOWN_SERVER_ERROR" },
  },
  offsetAdministration: {
    "all offsets": {
      ours: "[X:0 with id at 2 lag 3, X:1 with id at 0 lag 0, X:2 with id at 0 lag 0]",
      apache: position(2, 3),
    },
    "offsets of an omitted partition": { ours: "[X:1 with id at 0 lag 0]", apache: "[X:1 with id at -1 lag -1]" },
    "offsets after altering to 50": { ours: position(50, 0), apache: position(50, -45) },
    "alter to -2": { ours: "[X:0 with id INVALID_REQUEST]", apache: "[X:0 with id OK]" },
    "offsets after altering to -2": { ours: position(-1, -1), apache: position(-2, 7) },
  },
  readCommitted: {
    "fetch after the commit": { ours: acquired("1-3"), apache: "[0: 1-4 #1, locked 600000 ms, no record at 4]" },
    "fetch after the abort": { ours: acquired("8-8"), apache: "[0: 8-9 #1, locked 600000 ms, no record at 9]" },
  },
  shareApisOnOtherGroups: { "an empty id: one offset": { ours: position(-1, -1), apache: "UNKNOWN_SERVER_ERROR" } },
  startOffsets: {
    "offsets after the first fetch": { ours: position(3, 0), apache: position(-1, -1) },
    "fetch after the reset": { ours: acquired("1-4"), apache: "[]" },
  },
  windowLimit: { "b fetches the rest of that batch": { ours: "[]", apache: acquired("320-359") } },
};

describe.runIf(classPath !== undefined)(`the responses are equivalent to those of Kafka ${NEWEST_KAFKA}`, () => {
  let kafka: Awaited<ReturnType<typeof startApacheTarget>>;
  beforeAll(async () => {
    kafka = await startApacheTarget(must(classPath, "class path"));
  }, 2 * JVM_MS_MAX);
  afterAll(() => kafka?.stop());

  async function expectEquivalent(name: string, sequence: Sequence): Promise<void> {
    const expected = await transcript(kafka, name, sequence);
    for (const [request, { ours, apache }] of Object.entries(INTENDED[name] ?? {})) {
      const line = `${request} -> ${apache}`;
      expect(expected).toContain(line);
      expected[expected.indexOf(line)] = `${request} -> ${ours}`;
    }
    expect(await transcript(await startOurTarget(), name, sequence)).toEqual(expected);
  }

  test.for(Object.entries({ ...SCRIPTED_GROUPS, ...SCRIPTED_DELIVERIES, ...SCRIPTED_DEAD_LETTERS }))(
    "%s",
    ([name, sequence]) => expectEquivalent(name, sequence),
  );

  test.for(inclusiveRange(1, shortOrFull(6, 60)))("deliveries from seed %i", (seed) =>
    expectEquivalent(`deliveries-${seed}`, (talk) => generatedDeliveries(talk, SEED_OFFSET + seed)),
  );

  test.for(inclusiveRange(1, shortOrFull(2, 20)))("members and offsets from seed %i", (seed) =>
    expectEquivalent(`members-${seed}`, (talk) => generatedGroup(talk, SEED_OFFSET + seed)),
  );
});
