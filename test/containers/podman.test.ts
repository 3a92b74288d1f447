import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { writeTarball } from "../../src/deploy/tarball.ts";
import { cachedRuntime } from "../support/deploy/pinned-runtime.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually } from "../support/harness/processes.ts";
import { BASE_PATH, BUILD_MS_MAX, writeBase } from "./build.ts";
import { Client } from "./clients.ts";
import { IMAGE } from "./engine.ts";
import { canHost, Host } from "./host.ts";

describe.runIf(await canHost("the image under Podman", ["podman", "slirp4netns"]))("Podman", () => {
  const host = new Host();
  const podman = (...args: readonly string[]): Promise<string> =>
    host.succeed(["podman", ...args], { timeoutMs: BUILD_MS_MAX });

  beforeAll(async () => {
    const files = {
      CONTAINERS_STORAGE_CONF: `[storage]\ndriver = "overlay"\ngraphroot = "${host.path("storage")}"\nrunroot = "${host.path("run")}"\n`,
      CONTAINERS_CONF: [
        '[containers]\ndefault_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]\nlog_driver = "k8s-file"',
        '[engine]\nruntime = "runc"\ncgroup_manager = "cgroupfs"\nevents_logger = "none"',
        `[network]\nnetwork_backend = "cni"\nnetwork_config_dir = "${host.path("networks")}"\n`,
      ].join("\n"),
      CONTAINERS_REGISTRIES_CONF: "",
    };
    for (const [variable, text] of Object.entries(files)) {
      writeFileSync(host.path(variable), text);
      host.env[variable] = host.path(variable);
    }
    await host.open();
    await host.succeed(["sh", "-c", "mkdir -p /var/lib/cni && mount -t tmpfs tmpfs /var/lib/cni"]);

    await writeBase(host.path("base.tar"));
    await podman("import", "--change", `ENV ${BASE_PATH}`, host.path("base.tar"), "localhost/base");
    const context = host.path("context");
    mkdirSync(context);
    for (const name of ["Containerfile", ".dockerignore", "container"])
      cpSync(join(packageRoot, name), join(context, name), { recursive: true });
    const runtime = await cachedRuntime();
    const tarball = await writeTarball({ packageRoot, runtime, directory: join(context, "release") });
    const values = ["BASE=localhost/base", "BUILDER=localhost/base", `TARBALL=${relative(context, tarball.path)}`];
    const options = ["--isolation=chroot", "--format=docker", "--pull-never", "--layers=false", "-t", IMAGE];
    await host.online(() => podman("build", ...options, ...values.map((value) => `--build-arg=${value}`), context));
  }, BUILD_MS_MAX);

  afterAll(async () => {
    try {
      await podman("rm", "--all", "--force", "--time", "0");
    } finally {
      await host.close();
    }
  });

  test("builds the image from a server tarball, and it serves the host from a folder of root and stops cleanly", async () => {
    mkdirSync(host.path("data"));
    await podman(
      "run",
      "-d",
      "--name",
      "kafka",
      "-p",
      "19092:9092",
      "-v",
      `${host.path("data")}:/var/lib/odradek`,
      IMAGE,
    );
    // Podman would need systemd to run the check by itself.
    await eventually(
      "it is healthy",
      async () => (await host.run(["podman", "healthcheck", "run", "kafka"])).code === 0,
    );
    const client = Client.onHost(host, "localhost:19092");
    await client.produce("orders", "one");
    expect(await client.consume("orders")).toEqual(["one"]);
    await podman("stop", "--time", "10", "kafka");
    expect(await podman("wait", "kafka")).toBe("0");
  });
});
