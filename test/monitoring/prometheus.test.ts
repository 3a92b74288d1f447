import { appendFileSync, copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { Kafka, logLevel, type KafkaConfig } from "kafkajs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parse, stringify } from "yaml";
import { freePlace, odradek, up, type Place, type Running } from "../support/clusters/local-cluster.ts";
import { eventually, freePort, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";
import { MONITORING, prometheusProgram, shippedRules } from "../support/monitoring/prometheus.ts";

/** A real Prometheus, with the shipped files, scrapes a secured cluster of three nodes. */

const program = prometheusProgram("prometheus");

interface Sample {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [time: number, value: string];
}

interface Dashboard {
  readonly templating: { readonly list: readonly { readonly name: string; readonly query: string }[] };
  readonly panels: readonly { readonly title: string; readonly targets?: readonly { readonly expr: string }[] }[];
}

const dashboard = JSON.parse(readFileSync(join(MONITORING, "grafana-dashboard.json"), "utf8")) as Dashboard;
/** They depend on the machine that runs the test. */
const MACHINE_ALERTS = /Disk|EventLoop/;

/** The sample, with this cluster's targets and short intervals. */
function configFor(targets: readonly string[]): string {
  const config = parse(readFileSync(join(MONITORING, "prometheus.yml"), "utf8")) as {
    scrape_configs: { static_configs: { targets: readonly string[] }[] }[];
  };
  const jobs = config.scrape_configs.slice(0, 1);
  for (const each of jobs.flatMap((job) => job.static_configs)) each.targets = targets;
  return stringify({ ...config, global: { scrape_interval: "3s", evaluation_interval: "1s" }, scrape_configs: jobs });
}

describe.runIf(program !== undefined)("Prometheus", () => {
  const directory = temporaryDirectory();
  let place: Place;
  let cluster: Running;
  let prometheus: ServerProcess;
  let address: string;

  async function api<T>(path: string, parameters: Record<string, string> = {}): Promise<T> {
    const response = await fetch(`http://${address}/api/v1/${path}?${String(new URLSearchParams(parameters))}`);
    const text = await response.text();
    if (!response.ok) throw new Error(`${path} ${JSON.stringify(parameters)}: ${text}`);
    return (JSON.parse(text) as { data: T }).data;
  }

  const query = async (expression: string): Promise<Sample[]> =>
    (await api<{ result: Sample[] }>("query", { query: expression })).result;
  const alerts = async () =>
    (await api<{ alerts: { labels: Record<string, string>; annotations: Record<string, string> }[] }>("alerts")).alerts
      .filter(({ labels }) => !MACHINE_ALERTS.test(labels["alertname"] ?? ""))
      .map(({ labels, annotations }) => `${labels["alertname"]}: ${annotations["summary"]}`);

  beforeAll(async () => {
    place = await freePlace();
    const start = (): Promise<Running> => up({ ...place, flags: [...place.flags, "--secure", "--no-console"] });
    // A secured cluster has metrics only if its files ask for them. The scrubber has an age only after its first pass.
    await (await start()).process.stop();
    for (const index of [0, 1, 2])
      appendFileSync(
        join(place.directory, `node-${index + 1}/config/server.properties`),
        `\nodradek.metrics.host=localhost\nodradek.metrics.port=${place.metricsPort + index}\nodradek.scrubber.period.ms=10000\n`,
      );
    cluster = await start();
    address = `127.0.0.1:${await freePort()}`;
    copyFileSync(join(MONITORING, "alerts.yml"), join(directory.path, "alerts.yml"));
    const config = join(directory.path, "prometheus.yml");
    writeFileSync(config, configFor([0, 1, 2].map((index) => `localhost:${place.metricsPort + index}`)));
    prometheus = new ServerProcess(program ?? "", [
      `--config.file=${config}`,
      `--storage.tsdb.path=${join(directory.path, "data")}`,
      `--web.listen-address=${address}`,
    ]);

    const succeeds = async (line: string): Promise<void> =>
      expect(await odradek([...line.split(" "), "--dir", place.directory])).toMatchObject({ code: 0 });
    await succeeds("topics create orders --partitions 3");
    const login = JSON.parse(readFileSync(cluster.ready.clientFiles?.kafkajs ?? "", "utf8")) as KafkaConfig;
    const producer = new Kafka({ ...login, logLevel: logLevel.NOTHING }).producer();
    await producer.connect();
    const messages = Array.from({ length: 30 }, (_, index) => ({ partition: index % 3, value: "x" }));
    await producer.send({ topic: "orders", messages });
    await producer.disconnect();
    await succeeds("groups reset billing --topic orders --to-offset 4 --execute");
    // Its other partitions have no commit, so only the lag's upper limit is known.
    await succeeds("groups reset audit --topic orders:0 --to-offset 4 --execute");
    await succeeds("consume orders --share-group workers --from-beginning --max 30");
    await succeeds(`backup ${join(directory.path, "backup")} --max-age 1h --whole-transactions`);
    await eventually("Prometheus is ready", () => prometheus.output.includes("Server is ready"));
  });

  afterAll(async () => {
    await Promise.all([prometheus?.stop("SIGKILL"), cluster?.process.stop()]);
    directory.remove();
    place?.remove();
  });

  test("has the group's lag on each partition, from its coordinator alone", async () => {
    const lags = async () =>
      (await query('kafka_consumergroup_lag{consumergroup="billing"}')).map(({ value }) => value[1]);
    await expect.poll(lags, { timeout: 30_000, interval: 200 }).toEqual(["6", "6", "6"]);
  });

  test("returns data for every query of the dashboard", async () => {
    const variable = dashboard.templating.list.find(({ name }) => name === "cluster")?.query ?? "";
    const [, selector = "", label] = /^label_values\((.+), (\w+)\)$/.exec(variable) ?? [];
    expect(await api(`label/${label}/values`, { "match[]": selector })).toEqual(["main"]);
    const queries = dashboard.panels.flatMap(({ title, targets = [] }) => targets.map(({ expr }) => ({ title, expr })));
    expect(queries.length).toBeGreaterThan(30);
    const withoutData = async (): Promise<string[]> => {
      const titles = [];
      for (const { title, expr } of queries) {
        const samples = await query(expr.replaceAll("$cluster", "main").replaceAll("$__rate_interval", "1m"));
        if (!samples.some(({ value }) => Number.isFinite(Number(value[1])))) titles.push(title);
      }
      return titles;
    };
    await expect.poll(withoutData, { timeout: 30_000, interval: 500 }).toEqual([]);
  });

  test("has every metric that a rule reads", async () => {
    const read = new Set(shippedRules().flatMap(({ expr }) => expr.match(/\w+(?=\{)/g) ?? []));
    const missing = async () => {
      const names = await api<string[]>("label/__name__/values");
      return [...read].filter((name) => !names.includes(name));
    };
    await expect.poll(missing, { timeout: 30_000, interval: 500 }).toEqual([]);
  });

  test("has the expiry of each node's certificates", async () => {
    const days = await query("round((odradek_certificate_expiry_timestamp_seconds - time()) / 86400)");
    const uses = ["SASL_SSL", "broker to ZooKeeper", "ZooKeeper clients", "ZooKeeper quorum"];
    expect(days.map(({ metric, value }) => `${metric["use"]}: ${value[1]}`).toSorted()).toEqual(
      uses.flatMap((use) => Array.from({ length: 3 }, () => `${use}: 824`)).toSorted(),
    );
  });

  test("has the backup's times from every broker, and a failed upload advances only the local one", async () => {
    const command = (line: string) => odradek([...line.split(" "), "--dir", place.directory]);
    const backUp = (remote: string) =>
      command(`backup ${directory.path}/backup --max-age 1h --whole-transactions --remote ${remote} --json`);
    const uploaded = await backUp(`${directory.path}/remote`);
    const failed = await backUp("/dev/null/remote");
    expect([uploaded.code, failed.code]).toEqual([0, 1]);
    for (const [copy, { stdout }] of Object.entries({ local: failed, remote: uploaded })) {
      const seconds = JSON.parse(stdout).completeMs / 1000;
      const series = `odradek_backup_last_complete_timestamp_seconds{copy="${copy}"} == ${seconds}`;
      await expect.poll(() => query(series), { timeout: 30_000, interval: 200 }).toHaveLength(3);
    }
    const acl = (await command("zk getAcl /brokers/backup")).stdout;
    expect(acl).toMatch(/'world,'anyone\s+: r$/m);
  });

  test("raises no alert for a healthy cluster, and names a node that stops responding", async () => {
    await expect.poll(alerts, { timeout: 30_000, interval: 200 }).toEqual([]);
    const pid = cluster.ready.pids.nodes["3"] ?? Number.NaN;
    process.kill(pid, "SIGSTOP");
    try {
      await expect
        .poll(alerts, { timeout: 30_000, interval: 200 })
        .toContain(`OdradekNodeDown: localhost:${place.metricsPort + 2} does not respond to scrapes`);
    } finally {
      process.kill(pid, "SIGCONT");
    }
  });
});
