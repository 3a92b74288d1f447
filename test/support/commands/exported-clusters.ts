import { isDeepStrictEqual } from "node:util";
import { Command } from "commander";
import {
  array,
  assert,
  asyncProperty,
  boolean,
  constant,
  constantFrom,
  integer,
  oneof,
  record,
  subarray,
  uniqueArray,
} from "fast-check";
import { expect, vi } from "vitest";
import { aclsThroughBrokers } from "../../../src/admin/acls.ts";
import { throwIfFailed, type Admin } from "../../../src/admin/admin.ts";
import { alterQuotas } from "../../../src/admin/quotas.ts";
import { createUser, deleteUser } from "../../../src/admin/users.ts";
import { SECTIONS, surveyCluster } from "../../../src/apply/survey.ts";
import { withAdmin } from "../../../src/cli/connection/admin-session.ts";
import { addApply } from "../../../src/cli/odradek/data/apply.ts";
import { aclKey } from "../../../src/disaster-recovery/backup/access-keys.ts";
import type { Host } from "../../../src/host/host.ts";
import { SUPPORTED_OPERATIONS } from "../../../src/kafka/protocol/acls.ts";
import { formatAddress, type Address } from "../../../src/lib/network/address.ts";
import { PrintedIo } from "./admin-io.ts";

/** Generates what a cluster has, and checks that `export` and `apply` bring all of it back. */

/** YAML takes many of these for something else. */
const PLAIN = ["orders", "true", "null", "007", "1e3", "0x1F", "-", "a.b-c", "no", "constructor", "2027-01-05"];
const odd = constantFrom(...PLAIN, "~", "a b", "a: b", "#x", "&x", "'", '"', "订单", "a/b", "a=b,c", "[x]", "A.B-C");
const whole = (min: number, unit: number) =>
  oneof(
    integer({ min, max: 2 ** 30 }),
    integer({ min: 1, max: 500 }).map((count) => count * unit),
  ).map(String);

function clusters(isOurs: boolean) {
  const configs = record(
    {
      "retention.ms": oneof(whole(1, 3_600_000), constantFrom("-1", "0", "9223372036854775807")),
      "retention.bytes": oneof(whole(1, 2 ** 30), constant("-1")),
      "segment.bytes": whole(2 ** 20, 2 ** 20),
      "cleanup.policy": constantFrom("compact", "delete", "delete,compact", ""),
      "min.cleanable.dirty.ratio": constantFrom("0.25", "1.0", "1.0E-4"),
      "compression.type": constantFrom("lz4", "producer"),
      "unclean.leader.election.enable": constantFrom("true", "false"),
      ...(isOurs && { "odradek.protected": constant("true") }),
    },
    { requiredKeys: [] },
  );
  const acl = constantFrom("Topic", "Group", "Cluster", "TransactionalId").chain((resourceType) =>
    record({
      resourceType: constant(resourceType),
      name:
        { Cluster: constant("kafka-cluster"), Topic: constantFrom(...PLAIN) }[resourceType] ??
        odd.filter((name) => !name.includes("/")),
      patternType: resourceType === "Cluster" ? constant("Literal") : constantFrom("Literal", "Prefixed"),
      principal: oneof(odd, constant("*")).map((name) => `User:${name}`),
      host: constantFrom("*", "10.0.0.1", "0:0:0:0:0:0:0:1"),
      operation: constantFrom("All", ...SUPPORTED_OPERATIONS[resourceType]),
      permission: constantFrom("Allow", "Deny"),
    }),
  );
  const rate = whole(2 ** 20, 2 ** 20).map(Number);
  const quota = record({
    entity: record({ user: oneof(odd, constant(null)), clientId: oneof(odd, constant(null)) }, { requiredKeys: [] }),
    values: record(
      { producer_byte_rate: rate, request_percentage: constantFrom(250.5, 1000) },
      { requiredKeys: ["producer_byte_rate"] },
    ),
  }).filter(({ entity }) => Object.keys(entity).length > 0);
  const topic = record({ name: constantFrom(...PLAIN), partitions: integer({ min: 1, max: 3 }), configs });
  const mechanisms = subarray(["SCRAM-SHA-256", "SCRAM-SHA-512"], { minLength: 1 });
  return record({
    topics: uniqueArray(topic, { selector: ({ name }) => name, maxLength: 4 }),
    users: uniqueArray(record({ name: odd, mechanisms, isSlow: boolean() }), {
      selector: ({ name }) => name,
      maxLength: 3,
    }),
    acls: uniqueArray(acl, { selector: aclKey, maxLength: 8 }),
    quotas: array(quota, { maxLength: 3 }),
  });
}

export interface Target {
  readonly host: Host;
  readonly address: Address;
  /** Where the exported file goes. */
  readonly file: string;
  readonly isOurs: boolean;
  /** Drives a simulation. */
  readonly settle?: <T>(work: Promise<T>) => Promise<T>;
}

const TIMEOUT_MS = 60_000;
const POLL_MS = 100;

/** The cluster must be empty, with an authorizer for which ANONYMOUS is a super user. */
export async function checkExports(target: Target, numRuns: number): Promise<void> {
  const { host, address, file, isOurs, settle = (work) => work } = target;
  const odradek = async (...words: string[]) => {
    const io = new PrintedIo(host);
    let code;
    const parser = new Command().exitOverride();
    addApply(parser, "/nowhere", async (command) => void (code = await settle(command(io))));
    await parser.parseAsync([...words, "--bootstrap", formatAddress(address)], { from: "user" });
    return { code, stdout: io.stdout, stderr: io.stderr };
  };
  const session = { bootstrap: [address], clientId: "test", requestTimeoutMs: TIMEOUT_MS, totalTimeoutMs: TIMEOUT_MS };
  const asAdmin = <T>(work: (admin: Admin) => Promise<T>) => settle(withAdmin(new PrintedIo(host), session, work));
  const survey = () => asAdmin((admin) => surveyCluster(admin, { hasTopic: () => true, sections: SECTIONS }));
  /** Brokers learn of a change a moment after the controller has confirmed it. */
  const eventually = async (what: string, isSo: () => Promise<boolean>) => {
    for (let waitedMs = 0; !(await isSo()); waitedMs += POLL_MS) {
      if (waitedMs > TIMEOUT_MS) throw new Error(`not so: ${what}: ${JSON.stringify(await survey())}`);
      await asAdmin(({ client }) => client.pause(POLL_MS));
    }
  };
  const empty = async () => {
    const present = await survey();
    await asAdmin((admin) => emptyCluster(admin, present));
    await eventually("empty", async () => isDeepStrictEqual(countsOf(await survey()), [0, 0, 0, 0]));
    for (const { name } of present.topics)
      await eventually(`${name} is free`, () =>
        asAdmin(async ({ cluster }) => (await cluster.createTopic({ name }, { validateOnly: true })).code === 0),
      );
  };

  const property = asyncProperty(clusters(isOurs), async (content) => {
    await asAdmin((admin) => fillCluster(admin, content));
    const quotas = [...new Set(content.quotas.map(({ entity }) => JSON.stringify(entity)))];
    await eventually("filled", async () =>
      isDeepStrictEqual(countsOf(await survey()), countsOf({ ...content, quotas })),
    );
    const before = await survey();
    const exported = await odradek("export");
    expect(exported).toMatchObject({ code: 0, stderr: "" });
    const written = host.disk.openSync(file, "truncate");
    written.writeSync([Buffer.from(`owns: "*"\n${exported.stdout}`)], 0);
    written.closeSync();
    expect(await odradek("apply", file, "--prune", "--dry-run")).toMatchObject({ code: 0, stdout: "" });

    await empty();
    for (const [variable] of exported.stdout.matchAll(/KAFKA_PASSWORD_\w+/g)) vi.stubEnv(variable, "secret");
    expect(await odradek("apply", file, "--yes")).toEqual({
      code: 0,
      stdout: expect.any(String),
      stderr: expect.any(String),
    });
    await eventually(`as exported: ${JSON.stringify(before)}`, async () => isDeepStrictEqual(await survey(), before));
    expect(await odradek("apply", file, "--prune", "--dry-run")).toMatchObject({ code: 0, stdout: "" });
    await empty();
  });
  // A failed run leaves the cluster full, so nothing could be learnt from shrinking.
  await assert(property, { numRuns, endOnFailure: true }).finally(() => vi.unstubAllEnvs());
}

function countsOf({ topics, users, acls, quotas }): number[] {
  return [topics.length, users.length, acls.length, quotas.length];
}

async function fillCluster({ client, cluster }: Admin, { topics, users, acls, quotas }): Promise<void> {
  for (const { name, partitions, configs } of topics)
    throwIfFailed(await cluster.createTopic({ name, partitions, configs: new Map(Object.entries(configs)) }));
  for (const { name, mechanisms, isSlow } of users)
    await createUser(client, name, { password: "secret", mechanisms, iterations: isSlow ? 5000 : undefined });
  for (const { entity, values } of quotas) await alterQuotas(client, entity, new Map(Object.entries(values)));
  if (acls.length > 0) await aclsThroughBrokers(client).add(acls);
}

async function emptyCluster({ client, cluster }: Admin, { topics, users, quotas }): Promise<void> {
  for (const { name, isProtected } of topics) {
    if (isProtected)
      await cluster.alterConfigs({ type: "topic", name }, [{ kind: "delete", name: "odradek.protected" }]);
    throwIfFailed((await cluster.deleteTopics([name])).get(name)!);
  }
  for (const { name } of users) await deleteUser(client, name);
  for (const { entity, values } of quotas)
    await alterQuotas(client, entity, new Map(Object.keys(values).map((key) => [key, null])));
  await aclsThroughBrokers(client).remove([{}]);
}
