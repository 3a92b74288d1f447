// @tier release
import { describe, expect, test } from "vitest";
import { IS_FULL, shortOrFull } from "../support/harness/iterations.ts";
import { run } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { FAILOVER_MS_MAX } from "./clients.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, SPARE_ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat"]);
if (missing !== undefined) reportSkipped(`losing the sites of a cluster on bare servers: it needs ${missing}`);

const HOSTS = [...ADDRESSES, ...SPARE_ADDRESSES];
const POLLING = { timeout: FAILOVER_MS_MAX, interval: 500 };
const EVERY_FAULT = ["a", "b", "c"].flatMap((rack) => ["lost", "cut off"].map((fault) => [rack, fault]));

/** `topics` has the replicas of topics that some racks take with them. */
const THREE_ROOMS = {
  name: "three rooms",
  racks: ["a", "a", "b", "c"],
  memberOnly: [],
  members: [1, 3, 4],
  replicas: 3,
  topics: { local: "1:2", lopsided: "3:4" },
};
const TWO_ROOMS = {
  name: "two rooms and a member",
  racks: ["a", "a", "b", "b", "c"],
  memberOnly: HOSTS.slice(4),
  members: [1, 3, 5],
  replicas: 4,
  topics: { local: "1:2", lopsided: "1:2:3" },
};

describe.runIf(missing === undefined).each(shortOrFull([TWO_ROOMS], [THREE_ROOMS, TWO_ROOMS]))("$name", (layout) => {
  const hosts = HOSTS.slice(0, layout.racks.length);
  const brokers = hosts.filter((host) => !layout.memberOnly.includes(host));
  const deployment = Deployment.forSuite(hosts);
  const outside = (rack, addresses) => addresses.filter((host) => layout.racks[hosts.indexOf(host)] !== rack);
  const plan = async () => JSON.parse(await deployment().succeed("deploy", "--plan", "--json"));
  let predictions;
  let probes = 0;

  function ask(command, input = "") {
    const [program, ...args] = deployment().network.admin("timeout", "-s", "KILL", "10", ...command);
    return run(program, args, { input });
  }
  const kcat = (rack, options, input?) =>
    ask(["kcat", "-b", outside(rack, brokers).join(), ...options.split(" ")], input);

  /** A timeout is no outcome, so a failover that is still under way matches no prediction. */
  async function topicOutcome(rack, topic) {
    const { topics } = JSON.parse((await kcat(rack, `-L -J -t ${topic}`)).stdout || "{}");
    if (topics?.[0].partitions[0]?.leader === -1) return "lost";
    const { code, stderr } = await kcat(
      rack,
      `-P -t ${topic} -X acks=all -X retries=0 -X message.timeout.ms=3000`,
      "x\n",
    );
    if (code === 0) return "survives";
    return stderr.includes("Not enough in-sync replicas") ? "unwritable" : stderr;
  }

  async function hasQuorum(rack) {
    const srvr = 'exec 3<>"/dev/tcp/$0/2181"; printf srvr >&3; exec cat <&3';
    const answers = await Promise.all(outside(rack, hosts).map((host) => ask(["bash", "-c", srvr, host])));
    return answers.some(({ stdout }) => /^Mode: /m.test(stdout));
  }

  /** What the clients outside the rack find, in the terms of the prediction. */
  async function observe(rack) {
    const names = Object.keys(layout.topics);
    const outcome = ({ code, stderr }) => (code === 0 ? "survives" : `failed: ${stderr}`);
    const [transactions, groups, ...outcomes] = await Promise.all([
      kcat(rack, `-P -t payments -X transactional.id=probe-${++probes}`, "x\n").then(outcome),
      kcat(rack, `-G probe-${probes} -X auto.offset.reset=earliest -c 1 orders`).then(outcome),
      ...names.map((name) => topicOutcome(rack, name)),
    ]);
    const topics = Object.fromEntries(names.map((name, index) => [name, outcomes[index]]));
    return { stopsQuorum: !(await hasQuorum(rack)), groups, transactions, topics };
  }

  function expected({ stopsQuorum, groups, transactions, lostTopics, unwritableTopics }) {
    const topics = Object.fromEntries([
      ...Object.keys(layout.topics).map((name) => [name, "survives"]),
      ...lostTopics.map((name) => [name, "lost"]),
      ...unwritableTopics.map((name) => [name, "unwritable"]),
    ]);
    return { stopsQuorum, groups, transactions, topics };
  }

  async function without(rack, fault, check) {
    const site = deployment();
    const servers = site.network.servers.filter((_, index) => layout.racks[index] === rack);
    await (fault === "lost" ? Promise.all(servers.map((server) => server.kill())) : site.network.isolate(servers));
    await check();
    await (fault === "lost" ? Promise.all(servers.map((server) => server.boot())) : site.network.rejoin(servers));
    await expect.poll(() => site.status(), POLLING).toMatchObject({ healthy: true });
    await site.expectClientProgress();
  }

  test("gets a layout that needs no single rack", async () => {
    const site = deployment();
    const memberOnly = layout.memberOnly.flatMap((host) => ["--zookeeper-only", host]);
    await site.init("--hosts", hosts.join(), "--racks", layout.racks.join(), ...memberOnly);
    site.edit(
      (file) =>
        (file.settings = {
          "offsets.topic.num.partitions": 4,
          "transaction.state.log.num.partitions": 4,
          "group.initial.rebalance.delay.ms": 0,
        }),
    );
    expect(await site.succeed("deploy", "--yes")).toContain("goes on after the loss of any one of the racks a, b, c");
    expect(await site.status()).toMatchObject({
      members: layout.members.map((id) => ({ id })),
      brokers: { length: 4 },
    });

    await site.startClients(layout.replicas, brokers);
    const create = `kafka-topics.sh --bootstrap-server ${brokers[0]}:9092 --create --topic`;
    await site.shell(`${create} payments`);
    for (const [name, replicas] of Object.entries(layout.topics))
      await site.shell(`${create} ${name} --replica-assignment ${replicas}`);
    await expect.poll(() => observe("none"), POLLING).toMatchObject({ groups: "survives", transactions: "survives" });
    const { racks, steps } = await plan();
    expect(steps).toEqual([]);
    expect(racks).toMatchObject([{ lostTopics: ["local"] }, { lostTopics: [] }, { lostTopics: [] }]);
    predictions = racks;
  });

  test.each(shortOrFull([["a", "lost"]], EVERY_FAULT))("does as predicted while rack %s is %s", (rack, fault) =>
    without(rack, fault, async () => {
      await deployment().expectClientProgress();
      await expect.poll(() => observe(rack), POLLING).toEqual(expected(predictions.find((one) => one.rack === rack)));
    }),
  );

  test.runIf(IS_FULL && layout === THREE_ROOMS)(
    "keeps members that share a rack, and stops with it as predicted",
    async () => {
      const site = deployment();
      const revert = site.edit((file) => (file.hosts[3].zookeeper = false));
      await site.deploy();
      revert();
      const { steps, racks, findings } = await plan();
      expect(steps).toEqual([]);
      expect(racks.map(({ stopsQuorum }) => stopsQuorum)).toEqual([true, false, false]);
      expect(findings).toContainEqual(expect.objectContaining({ code: "rack-holds-quorum", severity: "warning" }));
      expect(await site.status()).toMatchObject({ members: [{ id: 1 }, { id: 2 }, { id: 3 }] });
      await site.succeed("restart", "4");
      expect(JSON.parse(await site.succeed("recover", "-f", "cluster.yaml", "--yes", "--json"))).toMatchObject({
        kind: "nothing",
      });
      await without("a", "cut off", async () => {
        await expect.poll(() => hasQuorum("a"), POLLING).toBe(false);
      });
    },
  );

  test("has lost no acknowledged record", () => deployment().expectNothingLost());
});
