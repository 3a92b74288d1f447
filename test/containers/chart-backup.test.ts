import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { ServerNetwork } from "../nemesis/server-network.ts";
import { RCLONE_ENVIRONMENT, startS3 } from "../support/clusters/s3-server.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { chartCluster } from "./chart-cluster.ts";
import { hasTools, render, SECURE } from "./kubernetes.ts";

const noNetwork = await ServerNetwork.unavailableReason();
if (noNetwork !== undefined) reportSkipped(`the chart's backups: ${noNetwork}`);

const PAGE = readFileSync(join(packageRoot, "docs/operate/kubernetes.md"), "utf8");
const [RESTORE] = /^odradek backup "\$BACKUPS[^`]+/m.exec(PAGE)!;
const FOLDER = "a $(BACKUPS) b";
const backup = {
  schedule: "* * * * *",
  keep: "30d",
  remote: `vault:${FOLDER}`,
  rcloneSecret: "rclone",
  rcloneImage: "rclone",
  env: Object.entries(RCLONE_ENVIRONMENT).map(([name, value]) => ({ name, value })),
};

describe.runIf(hasTools() && noNetwork === undefined)("the chart's CronJob", { timeout: 600_000 }, () => {
  test("backs a secure cluster up to S3, from where the manual's commands restore it", async () => {
    const cluster = await chartCluster({ ...SECURE, backup });
    const { kubelet, inPod } = cluster;
    const s3 = await startS3(cluster.outside);
    onTestFinished(s3.stop);
    Object.assign(cluster.secrets, { rclone: { "rclone.conf": s3.rcloneConfig } });
    await cluster.deploy(1);
    await cluster.rolledOut();
    const succeed = async (words: string): Promise<string> => {
      const finished = await inPod(words);
      expect(finished).toMatchObject({ code: 0 });
      return finished.stdout;
    };
    const producer = await cluster.startProducer();
    await producer.finish();
    const records = async () =>
      (await succeed("consume orders --to-end --print partition,offset,value")).split("\n").toSorted();
    const before = await records();

    await cluster.deploy(1, "--set=backup.enabled=true");
    expect(await eventually("the CronJob has run", () => kubelet.hooks[0], 180_000)).toMatchObject({ code: 0 });
    await cluster.deploy(1, "--no-hooks");
    expect(await cluster.api("GET", "v1", "persistentvolumeclaims/kafka-backup")).not.toHaveProperty(
      "metadata.deletionTimestamp",
    );
    expect((await s3.rclone("lsf", "vault:")).stdout).toBe(`${FOLDER}/\n`);
    expect(await succeed("status")).toMatch(/remote copy: .* old/);
    await succeed("backup --stop-monitoring");
    expect(kubelet.stops).toEqual([]);

    await succeed("topics delete orders");
    const objects = await render({ ...SECURE, backup: { ...backup, enabled: true, restorePod: true } });
    const pod = objects.find(({ kind }) => kind === "Pod");
    expect(await cluster.kubectl("create --dry-run=server -f -", pod)).toMatchObject({ code: 0 });
    const { command } = pod.spec.containers[0];
    command[2] = command[2].replace("exec sleep infinity", () => RESTORE);
    const other = await cluster.startProducer("payments");
    const errorsOfNewTopic = other.errors();
    expect(await kubelet.runToEnd("kafka-restore", pod.spec)).toMatchObject({ code: 0 });
    await other.finish();
    expect(other.errors()).toEqual(errorsOfNewTopic);
    expect(await records()).toEqual(before);
  });
});
