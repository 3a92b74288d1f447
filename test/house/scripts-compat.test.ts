import { readdirSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { expect, test } from "vitest";
import { CONFIGS_SPECS } from "../../src/cli/kafka/configs.ts";
import { CONSOLE_CONSUMER_OPTIONS } from "../../src/cli/kafka/console-consumer.ts";
import { CONSOLE_PRODUCER_OPTIONS } from "../../src/cli/kafka/console-producer.ts";
import { GROUPS_SPECS } from "../../src/cli/kafka/consumer-groups.ts";
import { CONSUMER_PERF_OPTIONS } from "../../src/cli/kafka/consumer-perf-test.ts";
import { DUMP_LOG_OPTIONS } from "../../src/cli/kafka/dump-log.ts";
import { GET_OFFSETS_SPECS } from "../../src/cli/kafka/get-offsets.ts";
import { PRODUCER_PERF_OPTIONS } from "../../src/cli/kafka/producer-perf-test.ts";
import { TOOLS } from "../../src/cli/kafka/tools.ts";
import { TOPICS_SPECS } from "../../src/cli/kafka/topics.ts";

const ROOT = resolve(import.meta.dirname, "../..");
const compat = readFileSync(resolve(ROOT, "docs/reference/scripts.md"), "utf8");
const scripts = readdirSync(resolve(ROOT, "bin")).filter((name) => name.endsWith(".sh"));

/** The bin/ directory of Apache Kafka 2.7.1. */
const APACHE_SCRIPTS = `
  connect-distributed connect-mirror-maker connect-standalone kafka-acls kafka-broker-api-versions kafka-configs
  kafka-console-consumer kafka-console-producer kafka-consumer-groups kafka-consumer-perf-test kafka-delegation-tokens
  kafka-delete-records kafka-dump-log kafka-features kafka-leader-election kafka-log-dirs kafka-mirror-maker
  kafka-preferred-replica-election kafka-producer-perf-test kafka-reassign-partitions kafka-replica-verification
  kafka-run-class kafka-server-start kafka-server-stop kafka-streams-application-reset kafka-topics
  kafka-verifiable-consumer kafka-verifiable-producer trogdor zookeeper-security-migration zookeeper-server-start
  zookeeper-server-stop zookeeper-shell`
  .trim()
  .split(/\s+/)
  .map((name) => `${name}.sh`);

function listedAs(status: "present" | "absent"): string[] {
  const rows = [...compat.matchAll(new RegExp(`^\\| ([^|]+) \\| ${status} \\|`, "gm"))];
  return rows.flatMap(([, names = ""]) => names.match(/[\w-]+\.sh/g) ?? []).toSorted();
}

test("docs/reference/scripts.md lists the scripts in bin/ as present, and Apache's others as absent", () => {
  expect(listedAs("present")).toEqual(scripts.toSorted());
  const absent = listedAs("absent");
  expect(absent.filter((name) => scripts.includes(name))).toEqual([]);
  expect(APACHE_SCRIPTS.filter((name) => !scripts.includes(name) && !absent.includes(name))).toEqual([]);
});

test("every tool has a script that runs it", () => {
  for (const { name } of TOOLS.filter((tool) => tool.name !== undefined))
    expect(readFileSync(resolve(ROOT, `bin/kafka-${name}.sh`), "utf8")).toContain(
      ` kafka-tools kafka-${name} ${name} "$@"`,
    );
});

test("docs/reference/scripts.md lists every option of Kafka's scripts that is refused or has no effect", () => {
  const specs = [
    ...TOPICS_SPECS,
    ...CONFIGS_SPECS,
    ...GROUPS_SPECS,
    ...CONSOLE_CONSUMER_OPTIONS,
    ...CONSOLE_PRODUCER_OPTIONS,
    ...CONSUMER_PERF_OPTIONS,
    ...PRODUCER_PERF_OPTIONS,
    ...DUMP_LOG_OPTIONS,
    ...GET_OFFSETS_SPECS,
  ].filter(({ refused, ignored }) => refused !== undefined || ignored !== undefined);
  const absent = specs.map(({ name }) => name).filter((name) => !new RegExp(`--${name}(?![\\w-])`).test(compat));
  expect(absent).toEqual([]);
});
