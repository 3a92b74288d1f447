import { describe, expect, test } from "vitest";
import { PrintedIo } from "../../test/support/commands/admin-io.ts";
import { specOf } from "../../test/support/deploy/surveys.ts";
import { SimulatedBrokers } from "../../test/support/simulated/simulated-brokers.ts";
import { readZnodes } from "../admin/health/survey-zookeeper.ts";
import { OnDemandSession } from "../admin/zookeeper/on-demand-session.ts";
import { readMemberId } from "../console/monitor/members.ts";
import { withSession } from "../disaster-recovery/recover/live/session.ts";
import { listChildren } from "../kafka/znodes/requests.ts";
import { isCopied } from "../run/deploy/kraft/actions.ts";
import { readGroupConfigs } from "../run/deploy/kraft/groups/save-configs.ts";
import { closeZnodes, hasOpenZnodes } from "../run/deploy/security/znodes.ts";
import { registeredBrokers } from "../run/deploy/survey/registrations.ts";
import { parseConnectString } from "../zookeeper/client/connect-string.ts";
import { kafkaAcls } from "./kafka/acls.ts";
import { withZooKeeper } from "./kafka/with-zookeeper.ts";
import { LastingZooKeeper } from "./standby/lasting-zookeeper.ts";
import { ShellSession } from "./zookeeper/session.ts";

const CONNECT = "zookeeper:2181";
const MEMBER = { host: "zookeeper", port: 2181 };
const spec = specOf("1=zookeeper");
const reach = (host) => ({ host, spec, access: undefined });
const listRoot = (client) => client.getChildren("/");

async function survey(host) {
  const gaps = [];
  const found = await readZnodes(host, [MEMBER], { chroot: "", timeoutMs: 2000, security: undefined, gaps });
  return found ?? gaps.map(({ reason }) => reason);
}

async function listAcls(host) {
  const io = new PrintedIo(host);
  const exitCode = await kafkaAcls(["--authorizer-properties", `zookeeper.connect=${CONNECT}`, "--list"], io);
  return [exitCode, /no ZooKeeper member reachable.*/.exec(io.stdout + io.stderr)?.[0]];
}

function shell(host) {
  const events = { event: () => undefined, unreachable: () => undefined };
  return new ShellSession(host, CONNECT, { sessionTimeoutMs: 30_000 }, events).call("/", listRoot);
}

const onDemand = (host) => new OnDemandSession(host, { connect: CONNECT }).use(listRoot);
const follower = (host) => new LastingZooKeeper(host, parseConnectString(CONNECT), {}, 5000).run(listChildren("/"));
const recover = (host) => withSession(host, { config: { zookeeperConnect: CONNECT } }, async () => "done");

const message = (seconds) =>
  expect.stringContaining(`no ZooKeeper member reachable at ${CONNECT} within ${seconds} s (`);
const unreachable = (seconds) => ({ code: "ERR_UNREACHABLE", message: message(seconds) });

describe.each(["pause", "kill"])("after a %s of ZooKeeper", (fault) => {
  test.each([
    ["a session on demand", onDemand, 18, unreachable(18)],
    ["deploy's read of group configs", (host) => readGroupConfigs(reach(host)), 18, unreachable(18)],
    // These go on without ZooKeeper.
    ["recover", recover, 18, { value: undefined }],
    ["deploy's check of ACLs", (host) => hasOpenZnodes(reach(host)), 18, { value: undefined }],
    ["deploy's list of brokers", (host) => registeredBrokers(reach(host), spec.nodes), 18, { value: undefined }],
    ["deploy's check of a migration", (host) => isCopied(reach(host)), 18, { value: false }],
    // These are given a timeout.
    ["a command", (host) => withZooKeeper(CONNECT, 5000, host, listRoot), 5, unreachable(5)],
    ["the standby's follower", follower, 5, unreachable(5)],
    ["deploy's change of ACLs", (host) => closeZnodes(reach(host), 7000), 7, unreachable(7)],
    ["the survey of health", survey, 4, { value: [message(4)] }],
    ["the console's monitor", (host) => readMemberId(host, MEMBER, 2000), 2, { value: null }],
    // These are Apache's scripts.
    ["kafka-acls.sh", listAcls, 18, { value: [1, message(18)] }],
    ["the shell", shell, fault === "pause" ? 4.5 : 1.5, { znodeCode: -4 }],
  ])("%s gives up", async (_, use, seconds, expected) => {
    const brokers = await SimulatedBrokers.start(1);
    const { world, zookeeperNode, clientNode } = brokers;
    brokers.kill(1);
    zookeeperNode[fault]();
    const startedMs = world.nowMs;
    const outcome = await world.settle(
      use(clientNode.host).then(
        (value) => ({ value }),
        (error) => error,
      ),
    );
    expect(outcome).toMatchObject(expected);
    expect((world.nowMs - startedMs) / 1000).toBeCloseTo(seconds, 1);
  });
});
