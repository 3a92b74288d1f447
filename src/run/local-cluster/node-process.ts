import process from "node:process";
import { markDisposable } from "../../host/real/files/disposable.ts";
import { skipLookupsAtExit } from "../../host/real/process/exit.ts";
import { realHost, type RealHost } from "../../host/real/host.ts";
import { logLevelOf } from "../../host/real/log-settings.ts";
import { acceptTermination } from "../../host/real/process/terminate.ts";
import { must } from "../../lib/assert.ts";
import { errorText, toError } from "../../lib/error.ts";
import { printable } from "../../lib/text/printable.ts";
import { ObservedBroker } from "../node/observed-broker.ts";
import { runNode, type RunningNode } from "../node/run-node.ts";
import { NO_HOST_FAULTS, type FaultState } from "./faults/fault-state.ts";
import type { NodeFaults } from "./faults/node-faults.ts";
import { MemberThread } from "./member-thread.ts";
import type { NodeMember, NodeMemberOptions } from "./node-member.ts";
import { DISPOSABLE_DIRECTORY, ONE_THREAD, WITH_FAULTS, type NodeCommand, type NodeReport } from "./node-messages.ts";
import { diagnoseOnSignal } from "./signal-diagnosis.ts";

/**
 * A node's process: a broker and a ZooKeeper member. It stops when the channel to its supervisor closes. Its arguments
 * are the paths of server.properties and zookeeper.properties, and then the flags of node-messages.ts.
 */
const [serverProperties, zookeeperProperties, ...flags] = process.argv.slice(2);
// These load while the node waits for its start.
const faultsCode = flags.includes(WITH_FAULTS) ? import("./faults/node-faults.ts") : undefined;
const memberCode = flags.includes(ONE_THREAD) ? import("./member-in-this-thread.ts") : undefined;
const disposable = process.env[DISPOSABLE_DIRECTORY];
if (disposable !== undefined) markDisposable(disposable);
const host = realHost({ logLevel: logLevelOf(process.env), foldsLogLines: true });
const diagnosed = diagnoseOnSignal(host.log);
const SAME_SIGNAL_MS = 100;
/** How long a stopping node may still take after it loses its supervisor. */
const ABANDONED_MS_MAX = 5000;
let node: RunningNode<NodeMember, ObservedBroker> | undefined;
/** Set once it runs. */
let member: NodeMember | undefined;
/** The member, if it has a thread of its own. It must then be told of the faults, because it has another host. */
let thread: MemberThread | undefined;
let isStopping = false;
/** The supervisor is stopping the nodes one by one. */
let commanded = false;
/** Aborted when the whole cluster stops, since no group member could go on with another broker. */
const clusterStops = new AbortController();
/** Only in a node of `startCluster()` or `odradek up --faults`. */
let faults: NodeFaults<RealHost> | undefined;
/** Settles when the last `start` or `set faults` has been handled. */
let lastCommand = Promise.resolve();

function report(said: NodeReport, sent: () => void = () => undefined): void {
  if (process.connected) process.send?.(said, undefined, undefined, sent);
  else sent();
}

/** Stops and exits, whatever command came before. */
function stop(handOver: boolean): void {
  if (node === undefined || member === undefined) process.exit(0);
  isStopping = true;
  faults?.clear();
  if (faults !== undefined) void thread?.setFaults(NO_HOST_FAULTS);
  node.stop(handOver, clusterStops.signal).then(() => process.exit(0), fail);
}

function fail(thrown: unknown): void {
  const error = toError(thrown);
  const message = printable(errorText(error));
  host.log.error("Node is exiting after an error", { error });
  isStopping = true;
  report({ kind: "failed", message }, () => process.exit(1));
}

skipLookupsAtExit();
acceptTermination();
// systemd and pkill signal the supervisor too, so wait briefly for its command.
process.on("SIGTERM", () => {
  setTimeout(() => {
    if (!commanded) stop(true);
  }, SAME_SIGNAL_MS);
});
// Only the supervisor handles Ctrl-C.
process.on("SIGINT", () => undefined);
// The other nodes lose their supervisor too, so no broker can take over partitions.
process.on("disconnect", () => {
  if (faults?.state.isDisposable === true) process.exit(0);
  // A controlled shutdown in progress would wait a long time for brokers that are now stopping.
  if (isStopping) setTimeout(() => process.exit(1), ABANDONED_MS_MAX);
  clusterStops.abort();
  stop(false);
});
process.on("message", (command: NodeCommand) => {
  if (command.kind === "start") return inOrder(() => start(command.faults));
  if (command.kind === "set faults") return inOrder(() => setFaults(command.state));
  commanded = true;
  if (command.kind === "await commands") return clusterStops.abort();
  if (command.kind === "stop member") return stop(false);
  isStopping = true;
  Promise.resolve(node?.stopBroker(command.handOver, clusterStops.signal)).then(
    () => report({ kind: "broker stopped" }),
    fail,
  );
});

async function setFaults(state: FaultState): Promise<void> {
  faults?.set(state);
  if (faults !== undefined) await thread?.setFaults(state.host);
  report({ kind: "faults set" });
}

/** Faults wait until there is a member to pass them on to. */
function inOrder(work: () => Promise<void>): void {
  lastCommand = lastCommand.then(work).catch(failStart);
}

/** Resolves when the member runs and the broker has begun to start. */
async function start(state: FaultState | undefined): Promise<void> {
  if (faultsCode !== undefined) faults = new (await faultsCode).NodeFaults(host, must(state, "the first faults"));
  if (isStopping) return;
  const configPath = must(serverProperties, "the path of server.properties");
  node = runNode({
    member: () =>
      startMember({
        zookeeperProperties: must(zookeeperProperties, "the path of zookeeper.properties"),
      }),
    broker(started, signal) {
      signal.throwIfAborted();
      return ObservedBroker.start(faults?.host ?? host, configPath, [], [started], signal, faults?.hooks);
    },
  });
  node.broker.then(brokerStarted, failStart);
  member = await node.member;
  diagnosed.push(member);
}

async function startMember(options: NodeMemberOptions): Promise<NodeMember> {
  if (memberCode !== undefined) return (await memberCode).startMemberInThisThread(faults?.host ?? host, options);
  thread = await MemberThread.start(host.log, { ...options, faults: faults?.state.host });
  // The log has the reason.
  void thread.ended.then((code) => isStopping || process.exit(code === 0 ? 1 : code));
  return thread;
}

function brokerStarted({ broker }: ObservedBroker): void {
  diagnosed.push({ name: "broker", observe: () => broker });
  if (!isStopping) report({ kind: "serving" });
}

function failStart(thrown: unknown): void {
  // A start may fail because the other nodes are already stopping.
  if (!isStopping) fail(thrown);
}
