import { formatAddress } from "../../../lib/network/address.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { ApplicationCheckup } from "../../monitor/application-checkup.ts";
import { Checkup } from "../../monitor/checkup.ts";
import { ClusterMonitor } from "../../monitor/monitor.ts";
import { RebalanceJobs } from "../../monitor/rebalance-jobs.ts";
import type { ConsoleContext } from "../../server/context.ts";
import { ZnodeBrowser } from "../../znodes/browser.ts";

/** What outlives a request. None of it connects to anything until it is used. */
export interface Services {
  readonly monitor: ClusterMonitor;
  readonly checkup: Checkup;
  readonly applications: ApplicationCheckup;
  readonly jobs: RebalanceJobs;
  /** Undefined without a ZooKeeper address. */
  readonly znodes: ZnodeBrowser | undefined;
}

/** Apache's members log each four-letter word, so a cluster that is not ours is asked less often. */
const LOCAL_INTERVAL_MS = 400;
const REMOTE_INTERVAL_MS = 1000;

/** For `context.shared`. */
export function services(context: ConsoleContext): Services {
  const { host, target } = context;
  const { bootstrap, zookeeper, zookeeperSecurity } = target;
  const isLocal = context.nodes !== undefined;
  const monitor = new ClusterMonitor({
    host,
    connect: (to, timeoutMs) => context.newClient(to, timeoutMs),
    zookeeperSecurity,
    bootstrap,
    // A local cluster lists its members in the order of their ids.
    members: zookeeper?.servers.map((at, index) => (isLocal ? { ...at, id: index + 1 } : at)) ?? [],
    intervalMs: isLocal ? LOCAL_INTERVAL_MS : REMOTE_INTERVAL_MS,
  });
  const jobs = new RebalanceJobs((timeoutMs) => context.newClient(bootstrap, timeoutMs));
  const znodes =
    zookeeper &&
    new ZnodeBrowser(host, zookeeper.servers.map(formatAddress).join(",") + zookeeper.chroot, zookeeperSecurity);
  // The console is closing, so nobody is left to act on a failure.
  context.closed.addEventListener("abort", () =>
    [monitor, jobs, znodes].forEach((service) => void service?.close().catch(ignoreOperational)),
  );
  return {
    monitor,
    checkup: new Checkup(host, isLocal ? { ...target, renewer: "up" } : target),
    applications: new ApplicationCheckup(context.admin),
    jobs,
    znodes,
  };
}
