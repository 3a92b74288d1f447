import { randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { checkBinary } from "../../src/deploy/bare-server.ts";
import { expectConsoleServes } from "../support/console.ts";
import { freePlace } from "../support/local-cluster.ts";
import { packageRoot } from "../support/package-root.ts";
import { run, temporaryDirectory } from "../support/processes.ts";
import { brokenLinks } from "./links.ts";

const manifest = JSON.parse(readFileSync(join(packageRoot, "package.json"), "utf8"));
const place = temporaryDirectory();
afterAll(() => place.remove());

const [X64, ARM64] = [62, 183];

/** The headers of a shared library: one loaded segment with the whole file, and its dynamic section. */
function elf(machine: number, libraries: readonly string[]): Buffer {
  const [dynamic, strings, address] = [256, 512, 0x40_0000];
  const file = Buffer.alloc(1024);
  file.write("\x7FELF\x02\x01", "latin1");
  for (const [at, value] of [
    [0x12, machine],
    [0x20, 64],
    [0x36, 56],
    [0x38, 2],
  ] as const)
    file.writeUInt16LE(value, at);
  const longs = (at: number, ...values: number[]) =>
    values.forEach((value, index) => file.writeBigUInt64LE(BigInt(value), at + 8 * index));
  longs(64, 1, 0, address, 0, file.length);
  longs(120, 2, dynamic, address + dynamic, 0, strings - dynamic);
  longs(dynamic, 5, address + strings, ...libraries.flatMap((_, index) => [1, 32 * index]));
  libraries.forEach((name, index) => file.write(name, strings + 32 * index));
  return file;
}

async function shell(script: string, cwd: string): Promise<string> {
  const { code, stdout, stderr } = await run("sh", ["-ec", script], { cwd, timeoutMs: 120_000 });
  expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
  return stdout;
}

let directories = 0;
function newDirectory(): string {
  const path = join(place.path, `with space ${directories++}`);
  mkdirSync(path);
  return path;
}

/** Has the layout of an archive from nodejs.org. */
async function nodeArchive(file: string, binary: Buffer): Promise<string> {
  const [directory, name] = [newDirectory(), file.replace(/\.tar.*/, "")];
  mkdirSync(join(directory, name, "bin"), { recursive: true });
  writeFileSync(join(directory, name, "bin/node"), binary);
  writeFileSync(join(directory, name, "LICENSE"), "The licence of this Node.js");
  await shell(`tar -caf ${file} ${name}`, directory);
  return join(directory, file);
}

async function dist(...args: readonly string[]) {
  const out = newDirectory();
  const finished = await run(
    "sh",
    ["-c", 'umask 077; exec npm run --silent dist -- "$@"', "-", "--out", out, ...args],
    {
      cwd: packageRoot,
      timeoutMs: 280_000,
      env: { NODE_EXTRA_CA_CERTS: process.env["NODE_EXTRA_CA_CERTS"], npm_config_update_notifier: "false" },
    },
  );
  return { ...finished, out };
}

/** Checks the checksum, the owners and the modes, and returns the unpacked directory and its files. */
async function unpack(out: string, architecture: string) {
  const name = `odradek-${manifest.version}-linux-${architecture}`;
  expect(readdirSync(out)).toEqual([`${name}.tgz`, `${name}.tgz.sha256`]);
  await shell("sha256sum -c *.sha256; tar -xzf *.tgz", out);
  for (const line of (await shell("tar --numeric-owner -tvf *.tgz", out)).trimEnd().split("\n"))
    expect(line).toMatch(new RegExp(`^([d-]rwxr-xr-x|-rw-r--r--) 0/0 .* ${name}/`));
  const root = join(out, name);
  const files = readdirSync(root, { recursive: true, encoding: "utf8" });
  expect(brokenLinks(root, files)).toEqual([]);
  const binaries = files.filter((path) => path.endsWith(".node"));
  expect(binaries.map((path) => checkBinary(readFileSync(join(root, path)), path, ""))).toEqual(
    Object.keys(manifest.dependencies).map(() => architecture),
  );
  return { root, files };
}

test("the tarball has the running Node.js, its code cache and all licences, and needs no node on the PATH", async () => {
  const { out, ...finished } = await dist();
  expect(finished).toMatchObject({ code: 0, stderr: "" });
  const { root, files } = await unpack(out, process.arch);
  expect(files).toEqual(expect.arrayContaining(["systemd/kafka.service", "zookeeper", "docs/servers.md", "LICENSE"]));
  expect(files.filter((path) => path.endsWith(".compiled"))).not.toEqual([]);
  const licensed = Object.entries({ ...manifest.dependencies, node: process.versions.node }).map(
    ([name, version]) => `licenses/${name.replace("@", "").replace("/", "-")}-${String(version)}.txt`,
  );
  expect(files).toEqual(expect.arrayContaining([...licensed, "licenses/bundled-libraries.txt"]));

  const path = newDirectory();
  await shell('ln -s "$(command -v dirname)" "$(command -v readlink)" .', path);
  for (const name of ["odradek", "kafka-topics.sh"]) {
    symlinkSync(join(root, "bin", name), join(path, name));
    const version = await run(join(path, name), ["--version"], { env: { PATH: path } });
    expect(version).toMatchObject({ code: 0, stdout: expect.stringContaining(manifest.version) });
  }
  const load = "for (const name of process.argv.slice(1)) require(name)";
  const loaded = await run("runtime/bin/node", ["-e", load, ...Object.keys(manifest.dependencies)], { cwd: root });
  expect(loaded).toMatchObject({ code: 0, stderr: "" });

  const cluster = await freePlace();
  const odradek = (...args: string[]) => run(join(path, "odradek"), args, { env: { PATH: path } });
  onTestFinished(() => odradek("down", "--dir", cluster.directory).then(() => cluster.remove()));
  const started = await odradek("up", "-d", "--json", "--nodes", "1", "--console-port", "0", ...cluster.flags);
  await expectConsoleServes(JSON.parse(started.stdout).console);
});

test.each([
  ["node-v22.1.0-linux-arm64.tar.xz", "arm64", ARM64],
  ["node-v22.1.0-linux-x64.tar.gz", "x64", X64],
])("--node %s gives that runtime, its native modules and no code cache", async (file, architecture, machine) => {
  const binary = elf(machine, ["libstdc++.so.6", "libc.so.6"]);
  const { out, ...finished } = await dist("--node", await nodeArchive(file, binary));
  expect(finished).toMatchObject({ code: 0, stderr: "" });
  const { root, files } = await unpack(out, architecture);
  expect(readFileSync(join(root, "runtime/bin/node"))).toEqual(binary);
  expect(readFileSync(join(root, "licenses/node-22.1.0.txt"), "utf8")).toBe("The licence of this Node.js");
  expect(files.filter((path) => path.endsWith(".compiled"))).toEqual([]);
});

test.each([
  ["needs libnode.so.127, libuv.so.1, which", "v22.1.0", () => elf(X64, ["libnode.so.127", "libc.so.6", "libuv.so.1"])],
  ["is not a binary for Linux on x64 or arm64", "v22.1.0", () => elf(22, [])],
  ["is not a binary for Linux on x64 or arm64", "v22.1.0", () => elf(X64, []).subarray(0, 100)],
  ["needs Node.js 20.19.4 or newer, not 20.9.0", "v20.9.0", () => elf(X64, [])],
  ["lacks node-vVERSION-SYSTEM/bin/node", "latest", () => elf(X64, [])],
  ["the limit is 60000000", "v22.1.0", () => Buffer.concat([elf(X64, []), randomBytes(60_000_000)])],
])("refuses a runtime in one line, and writes nothing: %s", async (message, version, binary) => {
  const { code, stderr, out } = await dist("--node", await nodeArchive(`node-${version}-linux-x64.tar`, binary()));
  expect([code, stderr.trimEnd().split("\n"), readdirSync(out)]).toEqual([1, [expect.stringContaining(message)], []]);
});

test.each(["gz", "xz"])("refuses a missing or truncated .tar.%s", async (extension) => {
  const binary = Buffer.concat([elf(X64, []), randomBytes(300_000)]);
  const archive = await nodeArchive(`node-v22.1.0-linux-x64.tar.${extension}`, binary);
  writeFileSync(archive, readFileSync(archive).subarray(0, 200_000));
  for (const path of [archive, join(place.path, `missing.tar.${extension}`)])
    expect(await dist("--node", path)).toMatchObject({ code: 1, stderr: expect.stringMatching(/^cannot read .*\n$/) });
});
