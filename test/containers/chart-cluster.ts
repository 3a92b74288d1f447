import { join } from "node:path";
import process from "node:process";
import { expect, onTestFailed } from "vitest";
import { createSecrets, issueIdentity } from "../../src/run/node/security/credentials.ts";
import { ODRADEK } from "../support/clusters/local-cluster.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually, run, ServerProcess } from "../support/harness/processes.ts";
import { startControlPlane } from "./control-plane.ts";
import { Kubelet } from "./kubelet.ts";
import { CHART, onServer, site } from "./kubernetes.ts";

const DOMAIN = "kafka-nodes.default.svc.cluster.local";
const CLIENTS_SERVER = 2;
const PARTITIONS = 4;
/** Covers a session's expiry, or the restart of every pod. */
const SLOW_MS = 120_000;

/** The release `kafka`, not yet installed, under Kubernetes' own controllers. */
export async function chartCluster(values: Record<string, unknown>) {
  const where = await site(17);
  const plane = await startControlPlane(where, ["statefulset", "endpointslice", "garbagecollector", "cronjob", "job"]);
  const own = await createSecrets(Date.now());
  const identity = await issueIdentity(own, [`*.${DOMAIN}`], Date.now());
  const ca = own.authority.certificate;
  const secrets = {
    tls: { "tls.key": identity.key, "tls.crt": identity.certificate, "ca.crt": ca },
    passwords: { admin: own.adminPassword, broker: own.brokerPassword, encoder: own.encoderSecret },
  };
  const kubelet = new Kubelet({ ...where, secrets }, plane, CLIENTS_SERVER + 1);
  onTestFailed(() => console.error(kubelet.hooks));
  const brokers = [0, 1, 2].map((ordinal) => `kafka-${ordinal}.${DOMAIN}:9092`).join(",");
  const asClient = (...command: string[]): [string, string[]] => {
    const [program = "", ...args] = onServer(where, CLIENTS_SERVER, "client", command);
    return [program, args];
  };
  const pod = (name: string) => kubelet.containers.get(name)!;
  const inPod = (words: string) => pod("kafka-1").exec(["sh", "-c", `${ODRADEK} ${words} --dir "$ODRADEK_RUN_DIR"`]);
  const settled = (what: string, holds: (statefulSet) => boolean) =>
    eventually(what, async () => holds(await plane.api("GET", "apps/v1", "statefulsets/kafka")), SLOW_MS);

  return {
    ...plane,
    kubelet,
    secrets,
    /** Where a test can start a server that the pods reach. */
    outside: { address: where.network.addresses[CLIENTS_SERVER - 1], launcher: where.network.on(CLIENTS_SERVER) },
    pod,
    /** Runs an odradek command in kafka-1. */
    inPod,
    anonymous: (words: string) => run(...asClient(ODRADEK, ...words.split(" "), `--bootstrap=${brokers}`)),

    /** Without a pause between pods, as Kubernetes updates them before 1.34. */
    async deploy(tag: number, ...flags: readonly string[]): Promise<void> {
      const image = { repository: "odradek", tag };
      const result = await plane.install("kafka", { ...values, image, minReadySeconds: 0 }, CHART, ...flags);
      expect(result).toMatchObject({ code: 0 });
    },

    /** Expects the hook to stop an upgrade before anything has changed, and returns what it printed. */
    async refused(setting: string): Promise<string> {
      const spec = async () => (await plane.api("GET", "apps/v1", "statefulsets/kafka")).spec;
      const before = await spec();
      const { stderr } = await plane.helm(`upgrade kafka ${CHART} --reuse-values --set ${setting}`);
      expect(stderr).toContain("pre-upgrade hooks failed");
      expect(await spec()).toEqual(before);
      return kubelet.hooks.at(-1)!.stdout;
    },

    readiness: async (name: string) => (await pod(name).exec(pod(name).spec.readinessProbe.exec.command)).stdout.trim(),

    async rolledOut(): Promise<void> {
      await settled(
        "all pods are updated and ready",
        ({ metadata, spec, status }) =>
          status.observedGeneration === metadata.generation &&
          status.currentRevision === status.updateRevision &&
          status.readyReplicas === spec.replicas,
      );
      await eventually("odradek status passes", async () => (await inPod("status")).code === 0, SLOW_MS);
    },

    async waits(name: string, reason: string): Promise<void> {
      const { process: asked } = pod(name);
      await eventually(`${name} waits`, () => asked.output.includes(reason) || kubelet.stops.length > 0, SLOW_MS);
      expect(kubelet.stops).toEqual([]);
    },

    /** Waits for the pods to go, and returns what they logged. */
    async emptied(): Promise<string> {
      const processes = [...kubelet.containers.values()].map((each) => each.process);
      const servers = "pods?labelSelector=app.kubernetes.io/name=odradek";
      await eventually(
        "no pod is left",
        async () => (await plane.api("GET", "v1", servers)).items.length === 0,
        SLOW_MS,
      );
      return processes.map(({ output }) => output).join("");
    },

    /** Creates a topic, and writes to each of its partitions with acks=all. */
    async startProducer(topic = "orders") {
      expect(await inPod(`topics create ${topic} --partitions ${PARTITIONS}`)).toMatchObject({ code: 0 });
      const login = { ssl: { ca }, sasl: { mechanism: "plain", username: "admin", password: own.adminPassword } };
      const options = JSON.stringify("security" in values ? login : {});
      const script = join(packageRoot, "test/servers/producer.js");
      const acks: string[] = [];
      const producer = new ServerProcess(
        ...asClient(process.execPath, script, brokers, topic, `${PARTITIONS}`, options),
        {
          onLine: (line) => line.startsWith("ack ") && acks.push(line),
        },
      );
      where.started.push(producer);
      const progresses = async (): Promise<void> => {
        const from = acks.length;
        const written = () => new Set(acks.slice(from).map((ack) => ack.split(" ")[1])).size;
        await eventually("every partition takes a record", () => written() === PARTITIONS, SLOW_MS);
      };
      await progresses();
      return {
        progresses,
        errors: (): string[] => producer.output.match(/^partition \d+: .*/gm) ?? [],
        /** Checks that no write lacked in-sync replicas, and that each acknowledged record is at its offset. */
        async finish({ hadOutage = false } = {}): Promise<void> {
          await progresses();
          await producer.stop();
          if (!hadOutage) expect(producer.output.match(/.*fewer in-sync replicas.*/g)).toBeNull();
          const read = await inPod(`consume ${topic} --from-beginning --timeout 3000 --json`);
          expect(read).toMatchObject({ code: 0 });
          const records = read.stdout
            .trim()
            .split("\n")
            .map((line) => JSON.parse(line));
          const stored = new Set(records.map(({ partition, offset, value }) => `ack ${partition} ${offset} ${value}`));
          expect(acks.filter((ack) => !stored.has(ack))).toEqual([]);
        },
      };
    },
  };
}
