// Does what most tests and commands do, so that the code caches hold those functions.
import { execFileSync } from "node:child_process";
import { createRequire } from "node:module";
import { join } from "node:path";
import process from "node:process";

const [bundle, directory] = process.argv.slice(2);
const { startCluster } = createRequire(import.meta.url)(join(bundle, "index.js"));

function runCommands(brokers) {
  const run = (program, words, ...more) =>
    execFileSync(process.execPath, [join(bundle, program), ...words.split(" "), ...more], { input: "record\n" });
  for (const words of [
    "topics list",
    "topics describe t",
    "produce t",
    "produce t --transactional-id x",
    "consume t --group g --from-beginning --max 1",
    "groups describe g",
  ])
    run("odradek.js", words, "--bootstrap", brokers);
  const backup = join(directory, "backup");
  run("odradek.js", "backup --without-zookeeper", backup, "--bootstrap", brokers);
  run("odradek.js", "restore --topic t --as restored", backup, "--bootstrap", brokers);
  run("kafka-tools.js", "topics --list", "--bootstrap-server", brokers);
}

const settings = { "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1 };
// Each run adds to the caches of the earlier ones. Only in a named directory do the nodes stop cleanly, and write theirs.
const shapes = [{ nodes: 1, directory: join(directory, "one") }, { inProcess: true }];
// Its standard input is closed, so it stops at once.
execFileSync(process.execPath, [join(bundle, "odradek.js"), "up", "--ephemeral", "--faults", "--nodes", "1"], {
  input: "",
});
for (const shape of shapes) {
  const cluster = await startCluster({ ...shape, settings, topics: ["t"] });
  try {
    await cluster.produce("t", "record");
    await cluster.consume("t");
    if (shape.nodes === 1) runCommands(cluster.bootstrapServers);
    await cluster.reset();
  } finally {
    await cluster.close();
  }
}
