// @tier gate
import { expect, test } from "vitest";
import { RELEASE, specOf, surveyOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { planDeploy } from "./plan.ts";
import { riskLines, risksOf } from "./risks.ts";

const HOSTS = "1=a 2=b 3=c";

function risks(before: string | undefined, after: string, hosts = HOSTS, situation = {}) {
  const spec = specOf(hosts, after);
  const survey = surveyOf(spec, { running: before === undefined ? undefined : specOf(HOSTS, before), ...situation });
  const steps = planDeploy({ spec, units: UNITS, release: RELEASE }, survey);
  expect(steps).not.toEqual([]);
  return risksOf(steps, survey);
}

test.each([
  ["settings.log.retention.hours: 999", "", "data", "log.retention.hours=999", "log.retention.hours=168"],
  ["", "settings.log.retention.minutes: 200", "data", "log.retention.hours=168", "log.retention.minutes=200"],
  ["", "settings.log.retention.bytes: 1000", "data", "-1", "1000"],
  ["settings.log.cleanup.policy: compact", "", "data", "compact", "delete"],
  ["", "settings.offsets.retention.minutes: 60", "data", "10080", "60"],
  ["", "settings.unclean.leader.election.enable: true", "data", "false", "true"],
  ["zookeeperSettings.autopurge.purgeInterval: 0", "", "data", "0", "24"],
  ["settings.super.users: User:a", "settings.super.users: User:b", "access", "User:a", "User:b"],
  ["settings.ssl.key.password: a", "settings.ssl.key.password: b", "access", "[hidden]", "[hidden]"],
  ["environment.kafka.KAFKA_OPTS: -Djava.security.auth.login.config=/j", "", "access", "/j", null],
  ["", "environment.zookeeper.KAFKA_OPTS: -Dzookeeper.skipACL=yes", "access", null, "yes"],
])("names the change from %j to %j", (before, after, kind, from, to) => {
  expect(risks(before, after)).toMatchObject([{ kind, from, to, nodes: [1, 2, 3] }]);
});

test.each([
  [undefined, "settings.log.retention.hours: 1"],
  ["", "settings.log.retention.hours: -1"],
  ["", "settings.log.retention.minutes: 10080"],
  ["settings.log.retention.ms: -1", "settings: {log.retention.ms: -1, log.retention.hours: 1}"],
  ["settings.log.retention.bytes: 1000", ""],
  ["settings.log.cleanup.policy: compact,delete", ""],
  ["", "settings: {num.partitions: 3, connection.failed.authentication.delay.ms: 5}"],
  ["", "environment.kafka.KAFKA_OPTS: -Djute.maxbuffer=9999999"],
])("raises no alarm from %j to %j", (before, after) => {
  expect(risks(before, after)).toEqual([]);
});

test("raises an alarm for a replaced server only if it had an only copy", () => {
  expect(risks("", "", "1=a 2=b 3=d", { dead: ["c"] })).toEqual([]);
  expect(risks("", "", "1=a 2=b 3=d", { dead: ["c"], replicas: [3] })).toMatchObject([
    { subject: "only copies of orders-0" },
  ]);
});

test("prints data before access", () => {
  expect(riskLines(risks("", "settings: {super.users: 'User:a', log.retention.hours: 72}"))).toEqual([
    "This plan DELETES DATA:",
    "  retention time: log.retention.hours=168 -> log.retention.hours=72 (node 1, 2, 3)",
    "    Older records are deleted from each topic that has no retention.ms of its own.",
    "",
    "This plan CHANGES ACCESS:",
    "  super.users: not set -> User:a (node 1, 2, 3)",
    "    This decides what users may do.",
    "",
  ]);
});
