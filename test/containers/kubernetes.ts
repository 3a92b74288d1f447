import { cpSync, existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { parseAllDocuments } from "yaml";
import { onTestFailed, onTestFinished } from "vitest";
import { ServerNetwork } from "../nemesis/server-network.ts";
import { CACHE } from "../support/harness/cache.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run, type ServerProcess, temporaryDirectory, type Finished } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";

export const CHART = join(packageRoot, "charts/odradek");
export const IMAGE = { image: { repository: "registry.example.com/odradek", tag: "test" } };

export const SECURE = { security: { tlsSecret: "tls", passwordSecret: "passwords" } };
const TOOLS = ["helm", "kubectl", "etcd", "kube-apiserver", "kube-controller-manager"];

export const tool = (name: string): string => join(CACHE, "kubernetes/bin", name);

export function hasTools(): boolean {
  const has = TOOLS.every((name) => existsSync(tool(name)));
  if (!has) reportSkipped("the chart's tests, which need helm and kube-apiserver: run .ci/full containers");
  return has;
}

export function helm(args: readonly string[], values: object): Promise<Finished> {
  const input = JSON.stringify({ ...IMAGE, ...values });
  return run(tool("helm"), [...args, CHART, "--values", "-"], { input, env: { KUBECONFIG: "/dev/null" } });
}

export async function render(values: object, ...flags: readonly string[]) {
  const { code, stdout, stderr } = await helm(["template", "kafka", ...flags], values);
  if (code !== 0) throw new Error(stderr);
  return parseAllDocuments(stdout).map((document) => document.toJS());
}

export interface PodSite {
  readonly network: ServerNetwork;
  readonly directory: string;
  /** The files of each Secret, by its name. */
  readonly secrets: Readonly<Record<string, Readonly<Record<string, string>>>>;
}

/** Creates a pod's volumes, as directories whose paths replace the mount paths, and resolves its environment and command. */
export function preparePod({ directory, secrets }: Omit<PodSite, "network">, name: string, spec, hostIP) {
  const { containers, volumes } = spec;
  const [container] = containers;
  const paths = container.volumeMounts.map((mount) => {
    const volume = volumes.find((each) => each.name === mount.name);
    const path = join(directory, volume?.persistentVolumeClaim?.claimName ?? name, mount.name);
    mkdirSync(path, { recursive: true });
    const secret = volume?.secret?.secretName;
    for (const [file, text] of Object.entries(secrets[secret] ?? {})) writeFileSync(join(path, file), text);
    return [mount.mountPath, path];
  });
  const env: Record<string, string> = {};
  const expand = (text: string): string =>
    text.replace(/\$\$|\$\((\w+)\)/g, (all, variable) => (all === "$$" ? "$" : (env[variable] ?? all)));
  const fields = { "metadata.name": name, "status.hostIP": hostIP };
  for (const { name: variable, value = "", valueFrom } of container.env) {
    const { fieldRef, secretKeyRef } = valueFrom ?? {};
    env[variable] =
      fields[fieldRef?.fieldPath] ??
      secrets[secretKeyRef?.name]?.[secretKeyRef.key] ??
      paths.reduce((text, [from, to]) => text.replace(from, to), expand(value));
  }
  return { env: { ...env, HOSTNAME: name }, command: container.command.map(expand) };
}

/** Lays a checkout out as the image does, and returns the directory of its commands. */
export function install(base: string, checkout = packageRoot): string {
  if (!existsSync(base)) {
    cpSync(join(checkout, "container/bin"), join(base, "bin"), { recursive: true });
    cpSync(join(packageRoot, "bin/heap-option"), join(base, "bin/heap-option"));
    mkdirSync(join(base, "runtime/bin"), { recursive: true });
    symlinkSync(process.execPath, join(base, "runtime/bin/node"));
    symlinkSync(join(checkout, "dist"), join(base, "dist"));
    if (!existsSync(join(base, "bin/odradek"))) symlinkSync(join(checkout, "bin/odradek"), join(base, "bin/odradek"));
  }
  return join(base, "bin");
}

/** Wraps a command so that it runs on a server, and looks names up only in the site's file `hosts`. */
export function onServer(
  { network, directory }: Omit<PodSite, "secrets">,
  server: number,
  hostName: string,
  command: readonly string[],
): string[] {
  writeFileSync(join(directory, "nsswitch.conf"), "hosts: files\n");
  const setUp = `for file in hosts nsswitch.conf; do mount --bind "$0/$file" /etc/$file; done; hostname "$1"; shift; exec "$@"`;
  return [...network.on(server), "unshare", "--mount", "--uts", "sh", "-ec", setUp, directory, hostName, ...command];
}

/** Servers and a directory that last as long as the test, as do the processes in `started`. */
export async function site(servers: number) {
  const directory = temporaryDirectory();
  const network = await ServerNetwork.create(servers);
  const started: ServerProcess[] = [];
  onTestFailed(() => console.error(started.map(({ output }) => output.slice(-3000)).join("\n")));
  onTestFinished(async () => {
    await Promise.all(started.map((each) => each.stop("SIGKILL")));
    await network.remove();
    directory.remove();
  });
  return { network, directory: directory.path, started };
}

export type Site = Awaited<ReturnType<typeof site>>;
