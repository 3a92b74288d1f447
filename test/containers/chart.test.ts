import { generateKeyPairSync, randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { createSecrets, issueIdentity } from "../../src/node/security/credentials.ts";
import { zookeeperClientSettings } from "../../src/node/security/settings.ts";
import { ServerNetwork } from "../nemesis/server-network.ts";
import { ODRADEK } from "../support/clusters/local-cluster.ts";
import { eventually, run, ServerProcess } from "../support/harness/processes.ts";
import { MONITORING, shippedRules } from "../support/monitoring/prometheus.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { CHART, hasTools, helm, IMAGE, onServer, Pod, render, site, tool } from "./kubernetes.ts";

const SECURE = { security: { tlsSecret: "tls", passwordSecret: "passwords" } };
const DOMAIN = "kafka-nodes.default.svc.cluster.local";
const noNetwork = await ServerNetwork.unavailableReason();
if (noNetwork !== undefined) reportSkipped(`the chart's pods: ${noNetwork}`);

describe.runIf(hasTools() && noNetwork === undefined)("the chart", () => {
  test("passes helm lint, and carries the shipped rules and dashboard", async () => {
    expect(await helm(["lint", "--strict"], {})).toMatchObject({ code: 0 });
    const objects = await render({ monitoring: { enabled: true, podMonitor: true, rules: true, dashboard: true } });
    const of = (kind: string) => objects.find((each) => each.kind === kind);
    expect(of("PrometheusRule").spec.groups.flatMap(({ rules }) => rules)).toEqual(shippedRules());
    expect(of("ConfigMap").data["odradek.json"]).toBe(readFileSync(join(MONITORING, "grafana-dashboard.json"), "utf8"));
    expect(of("PodMonitor").spec.selector).toEqual(of("StatefulSet").spec.selector);
  });

  test("takes a number as a tag, and replicates by the number of pods", async () => {
    const objects = await render({ image: { repository: "odradek", tag: 20_260_101 }, members: 1, replicas: 5 });
    const [container] = objects.find(({ kind }) => kind === "StatefulSet").spec.template.spec.containers;
    expect(container.image).toBe("odradek:20260101");
    expect(container.env).toContainEqual({ name: "ODRADEK_BROKERS", value: "3" });
  });

  test("leaves the default ids to OpenShift, and keeps stated ones", async () => {
    const contextOf = async (values: object, ...flags: string[]) =>
      (await render(values, ...flags)).find(({ kind }) => kind === "StatefulSet").spec.template.spec.securityContext;
    const openShift = "--api-versions=security.openshift.io/v1";
    const { runAsUser, fsGroup, ...rest } = await contextOf({});
    expect([runAsUser, fsGroup]).toEqual([1000, 1000]);
    expect(await contextOf({}, openShift)).toEqual(rest);
    const stated = { runAsUser: 1_000_660_000 };
    expect(await contextOf({ podSecurityContext: stated }, openShift)).toEqual({ ...rest, ...stated });
  });

  test("gives a pod time to wait and then to shut down, but no time to wait if it hangs", async () => {
    const { spec } = (await render({})).find(({ kind }) => kind === "StatefulSet").spec.template;
    expect(spec.containers[0].env).toContainEqual({ name: "ODRADEK_STOP_WAIT_SECONDS", value: "43200" });
    expect(spec.terminationGracePeriodSeconds).toBe(43_320);
    expect(spec.containers[0].livenessProbe.terminationGracePeriodSeconds).toBe(120);
  });

  test.each([
    [{ drained: [3] }, "drained lists broker 3, which would run"],
    [{ replica: 3 }, "replica"],
    [{ members: 2 }, "members"],
    [{ replicas: 1 }, "replicas must be at least members"],
    [{ image: { repository: "" } }, "set image.repository"],
    [{ security: { passwordSecret: "passwords" } }, "set both"],
    [{ external: { type: "LoadBalancer", hosts: ["a"] } }, "a host for each"],
    [{ config: { listeners: "x" } }, "the chart sets listeners itself"],
  ])("refuses %j", (values, message) => expect(render(values)).rejects.toThrow(message));

  test("is installed and upgraded by a real API server, whose restricted policy admits its pods", async () => {
    const { network, directory, started } = await site(1);
    const [nsenter, namespace] = network.on(1);
    const file = (name: string, text: string): string => (
      writeFileSync(join(directory, name), text),
      join(directory, name)
    );
    const token = randomUUID();
    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    const key = file("key.pem", String(privateKey.export({ type: "pkcs8", format: "pem" })));
    const apiServer = `--etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 --advertise-address=${network.addresses[0]}
      --cert-dir=${directory} --token-auth-file=${file("tokens", `${token},admin,admin,system:masters\n`)}
      --service-account-key-file=${key} --service-account-signing-key-file=${key} --service-account-issuer=test
      --service-cluster-ip-range=10.0.0.0/24 --disable-admission-plugins=ServiceAccount`;
    started.push(
      new ServerProcess(nsenter, [namespace, tool("etcd"), `--data-dir=${directory}/etcd`]),
      new ServerProcess(nsenter, [namespace, tool("kube-apiserver"), ...apiServer.split(/\s+/)]),
    );
    const cluster = { server: "https://127.0.0.1:6443", "certificate-authority": `${directory}/apiserver.crt` };
    const config = {
      clusters: [{ name: "test", cluster }],
      users: [{ name: "test", user: { token } }],
      contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
      "current-context": "test",
    };
    const env = { KUBECONFIG: file("kubeconfig", JSON.stringify(config)), HOME: directory };
    const call = (name: string, words: readonly string[], input?: object) =>
      run(nsenter, [namespace, tool(name), ...words], { env, input: JSON.stringify(input ?? {}) });
    const kubectl = (words: string, input?: object) => call("kubectl", words.split(" "), input);
    const restrict = "label namespace default pod-security.kubernetes.io/enforce=restricted";
    await eventually("the API server serves", async () => (await kubectl(restrict)).code === 0, 90_000);

    const install = (release: string, values: object) =>
      call("helm", ["upgrade", "--install", release, CHART, "--values", "-"], { ...IMAGE, ...values });
    const full = { ...SECURE, antiAffinity: "preferred", monitoring: { enabled: true, dashboard: true } };
    for (const [release, values] of [
      ["plain", {}],
      ["plain", { replicas: 4, external: { type: "NodePort" } }],
      ["full", { ...full, external: { type: "LoadBalancer", hosts: ["a.test", "b.test", "c.test"] } }],
    ] as const) {
      expect(await install(release, values)).toMatchObject({
        code: 0,
        stderr: expect.not.stringMatching(/unknown field/),
      });
      const { spec } = JSON.parse((await kubectl(`get statefulset ${release} -o json`)).stdout).spec.template;
      spec.volumes.push({ name: "data", persistentVolumeClaim: { claimName: "data" } });
      const pod = { apiVersion: "v1", kind: "Pod", metadata: { name: release }, spec };
      expect(await kubectl("create --dry-run=server -f -", pod)).toMatchObject({ code: 0 });
    }
    for (const values of [{ replicas: 5, members: 5 }, SECURE])
      expect((await install("plain", values)).stderr).toContain("was installed with members=3 secure=false");
    expect(await install("plain", { replicas: 5 })).toMatchObject({ code: 0 });
    expect((await install("plain", { drained: [5] })).stderr).toContain("odradek rebalance --drain 4,5 --execute");
    expect(await install("plain", { drained: [4, 5] })).toMatchObject({ code: 0 });
  }, 180_000);

  test.each([
    ["open", {}],
    ["secure", SECURE],
  ])(
    "%s pods start before their names resolve, and one stops only when another has returned under a new address",
    async (kind, values) => {
      const { network, directory, started } = await site(6);
      const own = await createSecrets(Date.now());
      const identity = await issueIdentity(own, [`*.${DOMAIN}`], Date.now());
      const secrets = {
        tls: { "tls.key": identity.key, "tls.crt": identity.certificate, "ca.crt": own.authority.certificate },
        passwords: { admin: own.adminPassword, broker: own.brokerPassword, encoder: own.encoderSecret },
      };
      const config = { "log.retention.bytes": 10_000_000_000 };
      const objects = await render({ ...values, replicas: 4, config, external: { type: "NodePort" } });
      const statefulSet = objects.find((each) => each.kind === "StatefulSet");
      const publish = (servers: readonly number[]): void => {
        const lines = servers.map((server, ordinal) => `${network.addresses[server - 1]} kafka-${ordinal}.${DOMAIN}\n`);
        writeFileSync(join(directory, "hosts"), `127.0.0.1 localhost\n${lines.join("")}`);
      };
      const start = (ordinal: number, server: number): Pod => {
        const pod = new Pod({ network, directory, secrets }, statefulSet, ordinal, server);
        started.push(pod.process);
        return pod;
      };
      const passes = async (pod: Pod, probe: string): Promise<boolean> => {
        if (!pod.process.running) throw new Error(pod.process.output);
        // Until the pod has its own namespaces, a probe would run outside them.
        return pod.process.output !== "" && (await pod.exec(pod.container[probe].exec.command)).code === 0;
      };
      const login = [
        "security.protocol=SASL_SSL",
        "sasl.mechanism=PLAIN",
        "sasl.username=admin",
        `sasl.password=${own.adminPassword}`,
        `ssl.ca.location=${directory}/kafka-1/tls/ca.crt`,
        ...zookeeperClientSettings(`${directory}/kafka-1/run/node.pem`, `${directory}/kafka-1/tls/ca.crt`).map((each) =>
          each.join("="),
        ),
      ].join("\n");
      writeFileSync(join(directory, "client.properties"), kind === "secure" ? login : "");
      const client = (words: string, input = "", file = `${directory}/client.properties`) => {
        const command = [
          ODRADEK,
          ...words.split(" "),
          `--bootstrap=kafka-1.${DOMAIN}:9092`,
          `--command-config=${file}`,
        ];
        const [program = "", ...args] = onServer({ network, directory }, 6, "client", command);
        return run(program, args, { input, timeoutMs: 90_000 });
      };

      publish([]);
      const pods = [0, 1, 2, 3].map((ordinal) => start(ordinal, ordinal + 1));
      for (const pod of pods) await eventually("the pod is live", () => passes(pod, "livenessProbe"));
      expect(await passes(pods[0]!, "readinessProbe")).toBe(false);
      publish([1, 2, 3, 4]);
      for (const pod of pods) await eventually("the pod is ready", () => passes(pod, "readinessProbe"));
      expect(await client("topics create orders --partitions 4")).toMatchObject({ code: 0 });
      expect(await client("produce orders", "before\n")).toMatchObject({ code: 0 });
      const registration = await pods[1]!.exec(["sh", "-c", 'cat "$ODRADEK_RUN_DIR/config/server.properties"']);
      expect(registration.stdout).toMatch(new RegExp(`EXTERNAL\\\\?://${network.addresses[1]}\\\\?:30095`));
      expect(registration.stdout).toContain("log.retention.bytes=10000000000");

      const status = ["sh", "-c", `${ODRADEK} status --dir "$ODRADEK_RUN_DIR"`];
      expect(await pods[1]!.exec(status)).toMatchObject({ code: 0 });

      await network.isolate(1);
      await pods[0]!.process.stop("SIGKILL");
      // As an update does, although another pod is down.
      const updated = pods[2]!.process;
      const stopped = updated.stop();
      await eventually("the pod waits", () => updated.output.includes("ZooKeeper would lose its quorum"));
      expect(await client("produce orders", "during\n")).toMatchObject({ code: 0 });
      expect(updated.output).not.toContain("Shutting down broker");
      const returned = (pods[0] = start(0, 5));
      await eventually("the pod is live", () => passes(returned, "livenessProbe"));
      publish([5, 2, 3, 4]);
      await eventually("the pod is ready again", () => passes(returned, "readinessProbe"), 90_000);
      expect(await stopped).toBe(0);
      expect(updated.output).not.toContain("without further waiting");
      expect(await client("topics describe --under-min-isr")).toMatchObject({ code: 0, stdout: "" });
      pods[2] = start(2, 3);
      await eventually("the updated pod is ready", () => passes(pods[2]!, "readinessProbe"));
      await eventually("the cluster is healthy", async () => (await client("status")).code === 0, 90_000);
      expect(await client("produce orders", "after\n")).toMatchObject({ code: 0 });
      const { stdout } = await client("consume orders --from-beginning --max 3");
      expect(stdout.trim().split("\n").toSorted()).toEqual(["after", "before", "during"]);
      const anonymous = await client("topics list --timeout 2000", "", "/dev/null");
      expect(anonymous.code).toBe(kind === "secure" ? 1 : 0);
      expect(await Promise.all(pods.map((pod) => pod.process.stop()))).toEqual([0, 0, 0, 0]);
    },
    240_000,
  );
});
