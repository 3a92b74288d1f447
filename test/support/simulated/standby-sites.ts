import { expect } from "vitest";
import { locate } from "../../../src/disaster-recovery/backup/cluster-reads.ts";
import { backupClusters } from "./backup-clusters.ts";

const STANDBY = "/s --zookeeper zookeeper:2181/target";
export const FOLLOW = `standby follow ${STANDBY} --from-bootstrap kafka1:9092 --from-zookeeper zookeeper:2181 --interval 1s`;
export const TAKE_OVER = `standby take-over ${STANDBY}`;
export const STATUS = `standby status ${STANDBY}`;

/** Two simulated clusters, of which `target` becomes the standby. */
export async function standbySites(sizes: Parameters<typeof backupClusters>[0] = {}) {
  const clusters = await backupClusters(sizes);
  const { world, brokers, target } = clusters;
  /** The commands of the follower with this directory. */
  const through = (directory: string) => {
    const [followLine, takeOverLine, statusLine] = [FOLLOW, TAKE_OVER, STATUS].map((line) =>
      line.replace("/s", directory),
    );
    const status = async () => JSON.parse((await target.odradek(`${statusLine} --json`)).stdout || "{}");
    const statusWhen = async (holds: (lag) => boolean) => {
      for (const untilMs = world.nowMs + 120_000; ;) {
        await world.run({ forMs: 500 });
        const lag = await status();
        if (holds(lag)) return lag;
        expect(world.nowMs, `the lag is ${JSON.stringify(lag)}`).toBeLessThan(untilMs);
      }
    };
    /** Waits until the standby has a cut from after this call. */
    const caughtUp = () => {
      const sinceMs = brokers.clientNode.host.clock.wallMs();
      return statusWhen(({ cut }) => Date.parse(cut) > sinceMs);
    };
    return {
      status,
      statusWhen,
      caughtUp,
      /** Starts a follower, and waits for its first cut. `ended` is its result. */
      follow: async (options = "") => {
        const ended = target.begin(`${followLine} ${options}`.trim());
        await caughtUp();
        return { ended };
      },
      /** For a follower that is to fail. */
      tryFollow: (options = "") => target.odradek(`${followLine} ${options}`.trim()),
      takeOver: (options = "") => target.odradek(`${takeOverLine} ${options}`.trim()),
    };
  };
  return {
    ...clusters,
    ...through("/s"),
    through,
    /** `START..END`, and `OFFSET=VALUE` for each committed record. */
    logOf: async (site: typeof target, topic: string, partition = 0) => {
      const [{ bounds }] = await world.settle(locate(site, [{ topic, partition }]));
      const records = await site.records(topic, partition);
      return [
        `${bounds.start}..${bounds.end}`,
        ...records.map(({ offset, value }) => `${offset}=${String(value)}`),
      ].join(" ");
    },
  };
}
