import { cpSync, mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { serverTarball } from "../support/deploy/server-tarball.ts";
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
    cpSync(await serverTarball(), join(context, "release/odradek.tgz"));
    const values = ["BASE=localhost/base", "BUILDER=localhost/base", "TARBALL=release/odradek.tgz"];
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

  test("the image is under 80 MB as it is pushed", async () => {
    await podman("push", "--quiet", IMAGE, `oci:${host.path("pushed")}`);
    const blobs = host.path("pushed/blobs/sha256");
    const bytes = readdirSync(blobs).reduce((sum, name) => sum + statSync(join(blobs, name)).size, 0);
    console.log(`The pushed image has ${(bytes / 1e6).toFixed(2)} MB`);
    expect(bytes).toBeLessThan(80_000_000);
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
