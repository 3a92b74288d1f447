import { Command, CommanderError } from "commander";
import { expect } from "vitest";
import { adminOf } from "../../../src/admin/admin.ts";
import { readLayout } from "../../../src/admin/rebalance/survey.ts";
import { kafkaReassignPartitions } from "../../../src/cli/kafka/reassign-partitions.ts";
import { producerPerfTest } from "../../../src/cli/kafka/producer-perf-test.ts";
import { addRebalance } from "../../../src/cli/odradek/maintenance/rebalance.ts";
import { addTopics } from "../../../src/cli/odradek/data/topics.ts";
import { addVerify } from "../../../src/cli/odradek/health/verify.ts";
import type { ConfigResource } from "../../../src/kafka/client/admin/cluster-admin.ts";
import { listReassignments } from "../../../src/kafka/client/admin/reassignments.ts";
import { errorCode, toError } from "../../../src/lib/error.ts";
import { PrintedIo } from "../commands/admin-io.ts";
import { SimulatedBrokers } from "./simulated-brokers.ts";
import { PrintedToolIo } from "../commands/tool-io.ts";

/** Simulated brokers, and the commands that move partitions. The commands run on a machine of their own. */
export async function movingCluster(count: number, settings: readonly string[] = [], started = count) {
  const brokers = new SimulatedBrokers(count, { settings: ["auto.leader.rebalance.enable=false", ...settings] });
  for (let id = 1; id <= started; id++) await brokers.start(id);
  const { world } = brokers;
  const operator = world.addNode("operator");
  const admin = adminOf(brokers.client(), 5000);
  const bootstrap = brokers.ids.map((id) => `kafka${id}:9092`).join(",");

  /** Starts an odradek command. `code` is the exit code, or the code of the error that is then in `stderr`. */
  const begin = (line: string, terminal?: NodeJS.WritableStream) => {
    const io = Object.assign(new PrintedIo(operator.up ? operator.host : operator.start()), { terminal });
    let code: number | string | undefined;
    const program = new Command("odradek").exitOverride().configureOutput({ writeErr: io.err });
    for (const add of [addTopics, addRebalance, addVerify])
      add(program, "/nowhere", async (command) => void (code = await command(io)));
    const ended = program
      .parseAsync((line.includes("--bootstrap") ? line : `${line} --bootstrap ${bootstrap}`).split(" "), {
        from: "user",
      })
      .catch((error: unknown) => {
        code = error instanceof CommanderError ? "usage" : errorCode(error);
        io.err(toError(error).message);
      })
      .then(() => ({ code, stdout: io.stdout, stderr: io.stderr }));
    return { io, ended };
  };
  const odradek = (line: string) => world.settle(begin(line).ended);
  const moving = () => world.settle(listReassignments(admin.client, 5000));
  const partitions = async () => (await world.settle(readLayout(admin.client))).partitions;

  return {
    brokers,
    world,
    operator,
    admin,
    bootstrap,
    begin,
    odradek,
    moving,
    partitions,
    /** Creates a topic with `kilobytes` of records, spread over its partitions. */
    create: async (topic: string, assignment: string, kilobytes = 0) => {
      expect(await odradek(`topics create ${topic} --replica-assignment ${assignment}`)).toMatchObject({ code: 0 });
      if (kilobytes === 0) return;
      const line =
        `--topic ${topic} --num-records ${kilobytes} --record-size 1000 --throughput -1 ` +
        `--producer-props bootstrap.servers=${bootstrap} acks=all batch.size=2000`;
      expect(await world.settle(producerPerfTest(line.split(" "), new PrintedToolIo(operator.host)))).toBe(0);
    },
    /** Runs kafka-reassign-partitions.sh, with `json` as the content of /file.json. */
    script: async (line: string, json?: unknown, connection = `--bootstrap-server ${bootstrap}`) => {
      const io = new PrintedIo(operator.host);
      const file = operator.host.disk.openSync("/file.json", "truncate");
      file.writeSync([Buffer.from(`\uFEFF${JSON.stringify(json)}`)], 0);
      file.closeSync();
      const code = await world.settle(kafkaReassignPartitions(`${connection} ${line}`.split(" "), io));
      return { code, stdout: io.stdout, stderr: io.stderr };
    },
    untilMoving: async (isMoving = true) => {
      for (let polls = 0; (await moving()).length > 0 !== isMoving; polls++) {
        expect(polls, "polls for the reassignments").toBeLessThan(2000);
        await world.run({ forMs: 100 });
      }
    },
    /** Every throttle config that is set on a running broker or a topic, as `resource key=value`. */
    throttles: async () => {
      await world.run({ forMs: 200 });
      const topics = new Set((await partitions()).map(({ topic }) => topic));
      const resources: ConfigResource[] = [
        ...brokers.runningIds.map((id) => ({ type: "broker" as const, name: String(id) })),
        ...[...topics].map((name) => ({ type: "topic" as const, name })),
      ];
      const results = await world.settle(admin.cluster.describeConfigs(resources, { synonyms: false }));
      return results
        .flatMap(({ resource, entries }) =>
          entries
            .filter(({ name, source }) => /throttled|alter\.log/.test(name) && source.startsWith("DYNAMIC"))
            .map(({ name, value }) => `${resource.name} ${name.replace(".replication.throttled", "")}=${value}`),
        )
        .toSorted();
    },
  };
}
