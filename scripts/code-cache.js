import { spawn, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const ATTEMPTS = 5;
// The user's login and profile are for other clusters.
const isInherited = (name) => name !== "NODE_EXTRA_CA_CERTS" && !name.startsWith("ODRADEK_");
const inherited = Object.fromEntries(Object.entries(process.env).filter(([name]) => isInherited(name)));
const env = { ...inherited, ODRADEK_KEEP_COMPILED: "yes" };

/** Starts and stops clusters, whose processes and threads each write V8's code cache (bundle-entry.cjs). */
export async function writeCodeCaches(bundle) {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const dir = mkdtempSync(join(tmpdir(), "odradek-build-"));
    try {
      if ((await runCluster(join(bundle, "odradek.js"), join(dir, "up"))) && runLibrary(bundle, dir)) return true;
    } finally {
      rmSync(dir, { recursive: true, force: true, maxRetries: 10 });
    }
  }
  return false;
}

function runLibrary(bundle, dir) {
  const args = [join(import.meta.dirname, "warm-library.js"), bundle, dir];
  return spawnSync(process.execPath, args, { env, stdio: "ignore", timeout: 60_000 }).status === 0;
}

function runCluster(program, dir) {
  // If one of these ports is in use, the next attempt picks others.
  const first = 10_000 + Math.floor(Math.random() * 20_000);
  const ports = ["--kafka-port", "--zookeeper-port", "--quorum-port", "--election-port"].flatMap((flag, at) => [
    flag,
    String(first + 3 * at),
  ]);
  const up = spawn(process.execPath, [program, "up", "--json", "--console-port", "0", "--dir", dir, ...ports], {
    env,
    stdio: ["ignore", "pipe", "ignore"],
  });
  const timer = setTimeout(() => up.kill("SIGKILL"), 60_000).unref();
  // On Windows a signal would kill it before it writes its cache.
  const down = () => spawn(process.execPath, [program, "down", "--dir", dir], { env: inherited, stdio: "ignore" });
  up.stdout.once("data", () => (process.platform === "win32" ? down() : up.kill("SIGTERM")));
  return new Promise((done) => {
    up.once("error", () => done(false));
    up.once("exit", (code) => {
      clearTimeout(timer);
      done(code === 0);
    });
  });
}
