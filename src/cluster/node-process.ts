import process from "node:process";
import { realHost } from "../host/real/host.ts";
import { must } from "../lib/assert.ts";
import { errorCode, toError } from "../lib/error.ts";
import { ObservedBroker } from "../node/observed-broker.ts";
import { MemberThread } from "./member-thread.ts";
import type { NodeOrder, NodeReport } from "./node-messages.ts";

/**
 * The process of one node: a ZooKeeper member in a thread, a broker in the main one. It ends with its supervisor:
 * when the channel to it closes, it stops. Started with the paths of server.properties and
 * zookeeper.properties.
 */
const [serverProperties, zookeeperProperties] = process.argv.slice(2);
const host = realHost({ logLevel: "info" });
const SAME_SIGNAL_MS = 100;
/** How long a node that has lost its supervisor while it stopped may take for the rest. */
const ABANDONED_MS_MAX = 5000;
let member: MemberThread | undefined;
let broker: ObservedBroker | undefined;
/** Once it was asked to go; the second time it is asked it is going already. */
let brokerGone: Promise<void> | undefined;
let memberGone: Promise<void> | undefined;
/** The whole cluster stops, one after the other as the supervisor says. */
let led = false;

function report(said: NodeReport, sent: () => void = () => undefined): void {
  if (process.connected) process.send?.(said, undefined, undefined, sent);
  else sent();
}

/** One that is still starting is not waited for: it goes when it has started, or with the process. */
function stopBroker(handOver: boolean): Promise<void> {
  return (brokerGone ??= broker?.stop({ handOver }) ?? Promise.resolve());
}

function stopMember(): Promise<void> {
  return (memberGone ??= member?.stop() ?? Promise.resolve());
}

/** Ends the process, whatever order it was given before. */
function stop(handOver: boolean): void {
  if (broker === undefined) process.exit(0);
  stopBroker(handOver)
    .then(stopMember)
    .then(() => process.exit(0), fail);
}

function fail(thrown: unknown): void {
  const error = toError(thrown);
  const message = errorCode(error) === undefined ? (error.stack ?? error.message) : error.message;
  host.log.error("the node ends", { error });
  brokerGone ??= Promise.resolve();
  report({ kind: "failed", message }, () => process.exit(1));
}

/** A node without its member is none. Why the thread ended is in the log. */
async function endWith(thread: MemberThread): Promise<void> {
  const code = await thread.ended;
  if (brokerGone === undefined) process.exit(code === 0 ? 1 : code);
}

// Whoever ends a whole service (systemd, pkill) signals the supervisor too, which then says so.
process.on("SIGTERM", () => {
  setTimeout(() => {
    if (!led) stop(true);
  }, SAME_SIGNAL_MS);
});
// Ctrl-C is the supervisor's alone.
process.on("SIGINT", () => undefined);
// All the other nodes lose their supervisor too: there is nobody to take partitions over.
process.on("disconnect", () => {
  // It was told to hand them over before, and would wait long for those who go now.
  if (brokerGone !== undefined) setTimeout(() => process.exit(1), ABANDONED_MS_MAX);
  stop(false);
});
process.on("message", (order: NodeOrder) => {
  led = true;
  if (order.kind === "await orders") return;
  if (order.kind === "stop broker") stopBroker(order.handOver).then(() => report({ kind: "broker stopped" }), fail);
  else
    stopBroker(false)
      .then(stopMember)
      .then(() => process.exit(0), fail);
});

async function start(): Promise<void> {
  member = await MemberThread.start(host.log, {
    zookeeperProperties: must(zookeeperProperties, "the path of zookeeper.properties"),
  });
  void endWith(member);
  if (brokerGone !== undefined) return;
  broker = await ObservedBroker.start(host, must(serverProperties, "the path of server.properties"), [], [member]);
  if (brokerGone === undefined) report({ kind: "serving" });
  else brokerGone = broker.stop({ handOver: false });
}

start().catch((thrown: unknown) => {
  // One that was asked to go meanwhile may miss what it starts with: the others go too.
  if (brokerGone === undefined) fail(thrown);
});
