import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { onTestFinished } from "vitest";
import { run, ServerProcess, type Finished } from "../support/harness/processes.ts";
import type { ApiObject, ControlPlane } from "./control-plane.ts";
import { install, onServer, preparePod, type PodSite, type Site } from "./kubernetes.ts";

const POLL_MS = 200;
const HOSTS_BYTES = 4096;

export interface Container {
  readonly name: string;
  readonly server: number;
  readonly spec: ApiObject;
  readonly process: ServerProcess;
  /** As kubectl exec. */
  readonly exec: (command: readonly string[]) => Promise<Finished>;
}

/**
 * Stands in for the scheduler, the kubelets and the cluster's DNS. Each start of a pod runs the pod's command on an
 * unused server of the site, from `firstServer` on, and so under a new address.
 */
export class Kubelet {
  /** The latest of each pod, by its name. */
  readonly containers = new Map<string, Container>();
  /** The containers that ended for a deletion, each with the pods whose brokers ran at that time. */
  readonly stops: { name: string; code: number | null; left: string[] }[] = [];
  /** The pods whose Kubernetes node is down: they neither start nor finish their deletion. */
  readonly down = new Set<string>();
  /** The checkouts that images other than the current one stand for. */
  readonly images = new Map<string, string>();
  /** How each pod of a hook or a job ended. */
  readonly hooks: Finished[] = [];
  readonly #hookServer: number;
  readonly #site: Site & PodSite;
  readonly #api: ControlPlane["api"];
  /** The line that each hosts file has for its own machine, by the file's directory. */
  readonly #ownLines = new Map<string, string>();
  #records: string[] = [];
  #pods: ApiObject[] = [];
  #nextServer: number;
  #isClosed = false;

  constructor(site: Site & PodSite, { api }: ControlPlane, firstServer: number) {
    [this.#site, this.#api, this.#hookServer, this.#nextServer] = [site, api, firstServer, firstServer + 1];
    this.#addHosts(site.directory, "");
    onTestFinished(() => void (this.#isClosed = true));
    this.#inBackground(this.#watch());
  }

  /** The pod's node loses power. Deleting the name from `down` brings it back. */
  async fail(name: string): Promise<void> {
    const { server, process: running } = this.containers.get(name)!;
    this.down.add(name);
    await this.#site.network.isolate(server);
    await running.stop("SIGKILL");
  }

  /** Acts as a network policy that admits no hook to this port of the running pods. It replaces earlier faults. */
  async denyHooks(port: number): Promise<void> {
    const { network } = this.#site;
    await network.heal();
    for (const { server } of this.containers.values()) await network.drop(this.#hookServer, server, port);
  }

  /** An error fails the run, as an unhandled rejection. */
  #inBackground(work: Promise<unknown>): void {
    void work.catch((error: unknown) => {
      if (!this.#isClosed) throw error;
    });
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!this.#isClosed && !condition()) await sleep(POLL_MS);
    if (this.#isClosed) throw new Error("The test has ended");
  }

  async #watch(): Promise<void> {
    for (; !this.#isClosed; await sleep(POLL_MS)) {
      const known = this.#pods.map(({ metadata }) => metadata.uid);
      this.#pods = (await this.#api("GET", "v1", "pods")).items;
      for (const pod of this.#pods) if (!known.includes(pod.metadata.uid)) this.#inBackground(this.#runPod(pod));
      const { items } = await this.#api("GET", "discovery.k8s.io/v1", "endpointslices");
      this.#records = items.flatMap(({ metadata, endpoints }) =>
        (endpoints ?? [])
          .filter(({ hostname, conditions }) => hostname !== undefined && conditions.ready)
          .map(({ hostname, addresses }) =>
            record(addresses[0], hostname, metadata.labels["kubernetes.io/service-name"]),
          ),
      );
      for (const directory of this.#ownLines.keys()) this.#writeHosts(directory);
    }
  }

  #addHosts(directory: string, ownLine: string): void {
    writeFileSync(join(directory, "hosts"), "");
    this.#ownLines.set(directory, ownLine);
    this.#writeHosts(directory);
  }

  /** In place and at a fixed size, so that no look-up finds the file empty. */
  #writeHosts(directory: string): void {
    const text = ["127.0.0.1 localhost", this.#ownLines.get(directory), ...this.#records].join("\n");
    writeFileSync(join(directory, "hosts"), text.padEnd(HOSTS_BYTES, "\n"), { flag: "r+" });
  }

  async #runPod({ metadata: { name, uid }, spec }): Promise<void> {
    await this.#api("POST", "v1", `pods/${name}/binding`, { metadata: { name }, target: { name: `node-${name}` } });
    if (spec.restartPolicy === "Never") return this.#runHook(name, spec);
    const deadline = () => this.#pods.find(({ metadata }) => metadata.uid === uid).metadata.deletionTimestamp;
    for (const volume of spec.volumes)
      if (volume.emptyDir) rmSync(join(this.#site.directory, name, volume.name), { recursive: true, force: true });
    for (;;) {
      await this.#until(() => !this.down.has(name));
      if (deadline() !== undefined) break;
      await this.#runContainer(name, spec, deadline);
    }
    await this.#api("DELETE", "v1", `pods/${name}`, { gracePeriodSeconds: 0, preconditions: { uid } });
  }

  #pathOf({ containers: [{ image }] }: ApiObject): string {
    const bin = install(join(this.#site.directory, image.replace(/\W/g, "-")), this.images.get(image));
    return `${bin}:${process.env["PATH"]}`;
  }

  /** Runs the containers of a pod that ends by itself, and returns how the last one ended. */
  async runToEnd(name: string, spec): Promise<Finished> {
    const runContainer = (container): Promise<Finished> => {
      const { env, command } = preparePod(this.#site, name, { ...spec, containers: [container] }, "");
      const [program = "", ...args] = onServer(this.#site, this.#hookServer, name, command);
      const timeoutMs = (spec.activeDeadlineSeconds ?? 240) * 1000;
      return run(program, args, { env: { ...env, PATH: this.#pathOf(spec) }, timeoutMs });
    };
    for (const container of spec.initContainers ?? []) {
      const finished = await runContainer(container);
      if (finished.code !== 0) return finished;
    }
    return runContainer(spec.containers[0]);
  }

  async #runHook(name: string, spec): Promise<void> {
    const finished = await this.runToEnd(name, spec);
    this.hooks.push(finished);
    await this.#api("PATCH", "v1", `pods/${name}/status`, {
      status: { phase: finished.code === 0 ? "Succeeded" : "Failed" },
    });
  }

  async #runContainer(name: string, spec, deadline: () => string | undefined): Promise<void> {
    const container = this.#start(name, spec);
    const { process: started, server } = container;
    const podIP = this.#site.network.addresses[server - 1];
    let reported: boolean | undefined;
    const report = async (isReady: boolean): Promise<void> => {
      if (isReady === reported) return;
      reported = isReady;
      const conditions = [{ type: "Ready", status: isReady ? "True" : "False", lastTransitionTime: new Date() }];
      const status = { phase: "Running", podIP, podIPs: [{ ip: podIP }], conditions };
      await this.#api("PATCH", "v1", `pods/${name}/status`, { status });
    };
    await report(false);
    // Until the container has its own namespaces, a probe would run outside them.
    await this.#until(() => started.output !== "" || !started.running);
    const probes = Promise.all([
      this.#probe(container, container.spec.readinessProbe, report),
      this.#probe(container, container.spec.livenessProbe, async (isLive) => {
        if (!isLive && deadline() === undefined) throw new Error(`${name} failed its liveness probe`);
      }),
    ]);
    this.#inBackground(probes);
    await this.#until(() => !started.running || deadline() !== undefined);
    if (started.running) {
      started.child.kill("SIGTERM");
      await this.#until(() => !started.running || Date.now() > Date.parse(deadline()!));
      const code = await started.stop("SIGKILL");
      // Readiness would not tell: it lags by a probe's period, and ends while a pod waits.
      const left = [...this.containers.values()].filter(
        (each) => each.process.running && /Broker started(?!.*Shutting down broker)/s.test(each.process.output),
      );
      this.stops.push({ name, code, left: left.map((each) => each.name) });
    } else if (!this.down.has(name)) throw new Error(`${name} exited by itself:\n${started.output}`);
    await this.#site.network.isolate(server);
    await probes;
    await report(false);
  }

  #start(name: string, spec): Container {
    const { network, directory, started } = this.#site;
    const server = this.#nextServer++;
    const address = network.addresses[server - 1];
    if (address === undefined) throw new Error("The site has no unused server left");
    const pod = preparePod(this.#site, name, spec, address);
    const env = { ...pod.env, PATH: this.#pathOf(spec) };
    // A kubelet puts the pod's own name in its /etc/hosts, where it outlasts the Service.
    const etc = join(directory, `etc-${server}`);
    mkdirSync(etc);
    this.#addHosts(etc, record(address, spec.hostname, spec.subdomain));
    const [program = "", ...args] = onServer({ network, directory: etc }, server, name, pod.command);
    const running = new ServerProcess(program, args, { env });
    started.push(running);
    const exec = (command: readonly string[]) =>
      run("nsenter", [`--target=${running.child.pid}`, "--net", "--mount", "--uts", ...command], { env });
    const container = { name, server, spec: spec.containers[0], process: running, exec };
    this.containers.set(name, container);
    return container;
  }

  async #probe(container: Container, probe, report: (passes: boolean) => Promise<void>): Promise<void> {
    let due = Date.now() + (probe.initialDelaySeconds ?? 0) * 1000;
    for (let failures = 0; ; due += probe.periodSeconds * 1000) {
      await this.#until(() => !container.process.running || Date.now() >= due);
      if (!container.process.running) return;
      const { code } = await container.exec(["timeout", String(probe.timeoutSeconds), ...probe.exec.command]);
      failures = code === 0 ? 0 : failures + 1;
      if (failures === 0 || failures >= probe.failureThreshold) await report(failures === 0);
    }
  }
}

const record = (address: string, host: string, service: string): string =>
  `${address} ${host}.${service}.default.svc.cluster.local`;
