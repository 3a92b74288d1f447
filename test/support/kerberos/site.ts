import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { eventually, run, ServerProcess, temporaryDirectory } from "../harness/processes.ts";
import { reportSkipped } from "../harness/skipped.ts";

const IS_ROOT = process.getuid?.() === 0;
const UNSHARE = [...(IS_ROOT ? [] : ["--map-root-user"]), "--net", "--mount"];
const ENTER = [...(IS_ROOT ? [] : ["--user", "--preserve-credentials"]), "--net", "--mount"];
/** A launcher with which the modes of files bind root too. */
export const WITHOUT_PRIVILEGES = IS_ROOT ? ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] : [];

export const hasNamespaces = spawnSync("unshare", [...UNSHARE, "ip", "link", "set", "lo", "up"]).status === 0;
if (!hasNamespaces) reportSkipped("what needs its own host names (iproute2, and root or user namespaces)");

export type DnsRecord = readonly [name: string, type: "A" | "PTR" | "SRV" | "URI", text: string];

export function reverseRecord(address: string, name: string): DnsRecord {
  return [`${address.split(".").toReversed().join(".")}.in-addr.arpa`, "PTR", name];
}

/** A network with its own hosts file and name server, until the test ends. Returns the words that run a command in it. */
export async function startSite(hosts: readonly string[], records: readonly DnsRecord[]): Promise<string[]> {
  const directory = temporaryDirectory();
  const files = {
    hosts: ["127.0.0.1 localhost", ...hosts].join("\n"),
    "resolv.conf": "nameserver 127.0.0.1\nsearch site.test",
    "host.conf": "multi on",
    "nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns",
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory.path, name), `${text}\n`);
  writeFileSync(join(directory.path, "records"), JSON.stringify(records));
  const script = `ip link set lo up; for f in ${Object.keys(files).join(" ")}; do mount --bind $f /etc/$f; done; exec "$@" records`;
  const command = [process.execPath, join(import.meta.dirname, "name-server.mjs")];
  const server = new ServerProcess("unshare", [...UNSHARE, "sh", "-ec", script, "site", ...command], {
    cwd: directory.path,
  });
  onTestFinished(async () => {
    await server.stop("SIGKILL");
    directory.remove();
  });
  await eventually("the name server serves", () => {
    if (!server.running) throw new Error(server.output);
    return server.output.includes("serving");
  });
  return ["nsenter", "--target", String(server.child.pid), ...ENTER];
}

/** Accepts connections at an address of a site, and never responds. */
export async function startHungKdc(launcher: readonly string[], address: string, port: number): Promise<void> {
  const server = 'net.createServer((socket) => socket.on("error", () => {}))';
  const script = `${server}.listen(${port}, "${address}", () => console.log("listening"))`;
  const hung = new ServerProcess("env", [...launcher, process.execPath, "-e", script]);
  onTestFinished(async () => void (await hung.stop("SIGKILL")));
  await eventually("the hung KDC listens", () => hung.output.includes("listening"));
}

/** Runs requests of probe.mjs. */
export async function probe(
  requests: readonly object[],
  { launcher = [] as readonly string[], env = {} } = {},
): Promise<unknown[]> {
  const command = [...launcher, process.execPath, join(import.meta.dirname, "probe.mjs")];
  const { code, stdout, stderr } = await run("env", command, {
    input: JSON.stringify(requests),
    env,
    timeoutMs: 120_000,
  });
  if (code !== 0) throw new Error(`the probe exited with ${code}: ${stderr}`);
  return JSON.parse(stdout) as unknown[];
}
