import { expect, test } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { World } from "../../host/sim/world.ts";
import type { ToolIo } from "../io/tool-io.ts";
import { kafkaConfigs } from "./configs.ts";
import { consoleConsumer } from "./console-consumer.ts";
import { consoleProducer } from "./console-producer.ts";
import { kafkaConsumerGroups } from "./consumer-groups.ts";
import { kafkaTopics } from "./topics.ts";

const world = new World({ seed: 1 });
const { host } = world.addNode("client");

const streaming = (script: typeof consoleProducer) => (argv: readonly string[], io: PrintedIo) =>
  script(argv, { host, err: io.err } as ToolIo);

/** Each script, with valid arguments apart from the address. */
const SCRIPTS = {
  topics: [kafkaTopics, "--create --topic t"],
  configs: [kafkaConfigs, "--alter --topic t --delete-config a"],
  groups: [kafkaConsumerGroups, "--list"],
  producer: [streaming(consoleProducer), "--topic t"],
  consumer: [streaming(consoleConsumer), "--topic t"],
} as const;

const EVERYWHERE = [
  "--ssl.key.password=hunter2",
  "ssl.key.password=hunter2",
  "--password hunter2",
  "ssl.key.password= -hunter2",
];

test.each<[keyof typeof SCRIPTS, string]>([
  ...Object.keys(SCRIPTS).flatMap((name) => EVERYWHERE.map((line): [never, string] => [name as never, line])),
  ["topics", "--config ssl.key.password=hunter2=x"],
  ["topics", "--partitions password=hunter2"],
  ["topics", "--replica-assignment password=hunter2"],
  ["configs", "--add-config sasl.jaas.config=a,hunter2"],
  ["groups", "--state password=hunter2"],
  ["producer", "--producer-property sasl.jaas.config=Module required token=hunter2"],
  ["producer", "--property ssl.key.password:hunter2"],
  ["consumer", "--formatter password=hunter2"],
  ["consumer", "--consumer-property ssl.key.password:hunter2"],
])("a usage error of %s does not show the secret in %s", async (name, line) => {
  const [script, valid] = SCRIPTS[name];
  const io = new PrintedIo(host);
  const argv = `--bootstrap-server user:hunter2@a ${valid} ${line}`.split(" ");
  const outcome = await world.settle(script(argv, io)).catch(String);
  const shown = `${outcome}\n${io.stdout}${io.stderr}`;
  expect(shown).toMatch(/--help|expected|can't be loaded/);
  expect(shown).not.toContain("hunter2");
});
