import { must } from "../../../src/lib/assert.ts";
import { procedure, type Difference, type Procedure, type Script } from "./script.ts";

/** Procedures that remove, move or copy files in a log directory. */

const DAMAGE_ALARMS = [
  "Scrubber found a damaged",
  "Read a corrupt batch",
  "Found damage in a log",
  "Segments of a log are missing",
  "Damaged replica is waiting",
  "Repaired a damaged replica",
  "Records are lost",
];

const CLOSED_FILES: Difference = {
  situation: "Segments are removed while the broker runs",
  problems: /^orders on broker 1 lacks committed records$/,
  message: "The oldest segments of a log were removed",
  wayOut: "rebuild this replica",
  // The broker may serve the records before it notices.
  mayPass: true,
};

/** Broker 2 has the only replica of "single", and one of two of "pair". Unclean elections accept its loss, as Apache does. */
function fillSingleAndPair(script: Script): void {
  script.fill("single", [2], { "unclean.leader.election.enable": "true" });
  script.fill("pair", [2, 1]);
}

function fillWithTransactions(script: Script): void {
  script.create("orders", [1]);
  script.transact("orders", "abort");
  script.transact("orders", "commit");
  script.write("orders", 20);
}

/** Stops broker 2 for the same edit to both topics. */
function lossOnOneBroker(name: string, edit: (script: Script, topic: string) => void): Procedure {
  return procedure(name, { brokers: 2, trueAlarms: DAMAGE_ALARMS }, (script) => {
    fillSingleAndPair(script);
    script.stop(2);
    for (const topic of ["single", "pair"]) edit(script, topic);
    script.start(2);
    script.add({ kind: "restartProducers" });
  });
}

export const FILE_PROCEDURES = [
  procedure("remove-indexes", {}, (script) => {
    fillWithTransactions(script);
    script.offline({ action: "remove", servers: [1], matching: String.raw`\.(time)?index$` });
  }),

  procedure("remove-all-but-segments", {}, (script) => {
    fillWithTransactions(script);
    script.offline({ action: "remove", servers: [1], matching: String.raw`-0/(?!\d+\.log$)` });
  }),

  procedure("remove-producer-snapshots", {}, (script) => {
    fillWithTransactions(script);
    script.transact("orders");
    script.offline({ action: "remove", servers: [1], matching: String.raw`\.snapshot$` });
    script.transact("orders", "abort");
  }),

  procedure("remove-offset-checkpoints", { brokers: 2 }, (script) => {
    const before = must(script.fill("orders", [1, 2])[20], "id");
    script.add({ kind: "deleteRecords", topic: "orders", before }, { kind: "noteGone", topic: "orders" });
    script.offline({ action: "remove", servers: [2, 1], matching: "-offset-checkpoint$" });
  }),

  procedure("remove-epoch-checkpoints", { brokers: 2 }, (script) => {
    script.fill("orders", [2, 1]);
    script.stop(2);
    script.write("orders", 20);
    script.stop(1);
    script.files({ action: "remove", servers: [1, 2], matching: "leader-epoch-checkpoint$" });
    script.start(1, 2);
  }),

  procedure("remove-meta-properties", {}, (script) => {
    script.fill("orders", [1]);
    script.offline({ action: "remove", servers: [1], matching: "^meta.properties$" });
  }),

  procedure("skip-recovery-after-a-kill", {}, (script) => {
    fillWithTransactions(script);
    script.add({ kind: "stop", servers: [1], signal: "SIGKILL" });
    script.files({ action: "createEmpty", servers: [1], name: ".kafka_cleanshutdown" });
    script.start(1);
  }),

  lossOnOneBroker("remove-oldest-segments", (script, topic) =>
    script.files({ action: "removeSegments", servers: [2], topic, at: [0, 1] }),
  ),
  lossOnOneBroker("remove-middle-segment", (script, topic) =>
    script.files({ action: "removeSegments", servers: [2], topic, at: [2] }),
  ),
  lossOnOneBroker("remove-newest-segment", (script, topic) =>
    script.files({ action: "removeSegments", servers: [2], topic, at: [-1] }),
  ),
  lossOnOneBroker("empty-a-segment", (script, topic) =>
    script.files({ action: "emptySegment", servers: [2], topic, at: 1 }),
  ),
  lossOnOneBroker("remove-partition-directory", (script, topic) =>
    script.files({ action: "remove", servers: [2], matching: `^${topic}-0$` }),
  ),

  procedure("remove-segments-while-running", { trueAlarms: DAMAGE_ALARMS, difference: CLOSED_FILES }, (script) => {
    script.fill("orders", [1]);
    script.files({ action: "removeSegments", servers: [1], topic: "orders", at: [0, 1] });
    script.check();
    script.stop(1);
    script.start(1);
  }),

  procedure("empty-a-topic-on-all-brokers", { brokers: 2, trueAlarms: DAMAGE_ALARMS }, (script) => {
    script.fill("orders", [1, 2]);
    script.offline({ action: "remove", servers: [2, 1], matching: "^orders-0/" });
    script.add({ kind: "restartProducers" });
  }),

  procedure("empty-a-log-directory", { brokers: 2, trueAlarms: DAMAGE_ALARMS }, (script) => {
    fillSingleAndPair(script);
    script.offline({ action: "remove", servers: [2], matching: "." });
    script.add({ kind: "restartProducers" });
  }),

  procedure("move-partition-to-another-disk", { directories: 2 }, (script) => {
    script.fill("orders", [1]);
    script.offline({ action: "movePartition", servers: [1], topic: "orders" });
  }),

  procedure("copy-partition-from-the-leader", { brokers: 2 }, (script) => {
    script.fill("orders", [1, 2]);
    script.stop(2);
    script.write("orders");
    script.files({ action: "copyPartition", servers: [2], topic: "orders", from: 1 });
    script.start(2);
  }),

  procedure("restore-snapshot-of-one-disk", { brokers: 2, trueAlarms: DAMAGE_ALARMS }, (script) => {
    fillSingleAndPair(script);
    script.copies("brokers", [2], "copy");
    for (const topic of ["single", "pair"]) script.write(topic, 20);
    script.stop(2);
    script.copies("brokers", [2], "use");
    script.start(2);
    script.add({ kind: "restartProducers" });
  }),
];
