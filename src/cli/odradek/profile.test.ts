// @tier release
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { rootCertificates } from "node:tls";
import { Command } from "commander";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { realHost } from "../../host/real/host.ts";
import { expectedAt } from "../../kafka/identity/expected-cluster.ts";
import { addRegistryAddressOptions, registryOf } from "../connection/registry-address.ts";
import { readProfile } from "../profiles/settings.ts";
import { profileHome, profileNamed } from "../profiles/store.ts";
import { clusterCommand } from "./cluster-command.ts";
import { addProfile } from "./profile.ts";
import { addFileOptions } from "./servers/deploy-commands.ts";
import { addSubjectOptions } from "./subject.ts";
import { readCommandConfig } from "../connection/client-security.ts";

const host = realHost({ logLevel: "silent" });
let home: string;

function write(name: string, content: string | Buffer): string {
  fs.writeFileSync(join(home, name), content);
  return join(home, name);
}

async function profile(line: string) {
  const io = new PrintedIo(host);
  const program = new Command().exitOverride();
  addProfile(program, async (command) => void (await command(io)));
  await program.parseAsync(["profile", ...line.split(" ")], { from: "user" });
  return io.stdout + io.stderr;
}

/** Where a command with the options of `restore` or of `status` would connect, and with which logins. */
async function target(line: string) {
  const program = new Command().exitOverride();
  clusterCommand(program, "restore", "", home).option("--zookeeper <members>");
  addSubjectOptions(program.command("status"), home);
  let found;
  for (const command of program.commands)
    addFileOptions(addRegistryAddressOptions(command)).action(async (options) => {
      const brokers = options.bootstrap ?? options.bootstrapServer;
      found = { brokers, login: options.commandConfig, registry: await registryOf(options, host.disk) };
    });
  await program.parseAsync(line.split(" "), { from: "user" });
  return found;
}

async function saved(name: string) {
  return Object.fromEntries(
    [...(await readProfile(host.disk, profileNamed(name)))].map(([key, { value }]) => [key, value]),
  );
}

beforeEach(async () => {
  home = fs.mkdtempSync(join(tmpdir(), "odradek-profiles-"));
  vi.stubEnv("XDG_CONFIG_HOME", home);
  for (const name of ["PROFILE", "COMMAND_CONFIG", "REGISTRY_URL", "REGISTRY_LOGIN"])
    vi.stubEnv(`ODRADEK_${name}`, undefined);
  const login = `--user alice --password-file ${write("password", "hunter2 é\\\n")}`;
  await profile(`create prod --bootstrap prod:1 ${login} --registry http://prod:2 --registry-user alice --use`);
  await profile("create dev --bootstrap dev:1");
});

afterEach(() => {
  vi.unstubAllEnvs();
  fs.rmSync(home, { recursive: true });
});

describe.each(["restore", "status"])("the cluster of %s", (command) => {
  const registry = { url: "http://prod:2", login: "alice:hunter2 é\\" };

  test("is that of the flag, or else the variable, or else the selection", async () => {
    expect(await target(command)).toEqual({ brokers: "prod:1", login: profileNamed("prod").file, registry });
    vi.stubEnv("ODRADEK_PROFILE", "dev");
    expect(await target(command)).toEqual({ brokers: "dev:1", login: profileNamed("dev").file });
    expect(await target(`${command} --profile prod`)).toMatchObject({ brokers: "prod:1" });
    expect(await target(`${command} --profile none`)).toEqual({});
    vi.stubEnv("ODRADEK_PROFILE", "none");
    expect(await target(command)).toEqual({});
  });

  test("gets nothing of the profile if an option or a variable names it", async () => {
    const file = write("other", "bootstrap.servers=other:1");
    for (const [option, expected] of Object.entries({
      "--bootstrap other:1": { brokers: "other:1" },
      "--bootstrap-server other:1": { brokers: "other:1" },
      [`--dir ${home}`]: {},
      "-f cluster.yaml": {},
      [`--command-config ${file}`]: { brokers: "other:1", login: file },
    })) {
      expect(await target(`${command} ${option}`)).toEqual(expected);
      await expect(target(`${command} ${option} --profile prod`)).rejects.toThrow("--profile can't be used with");
    }
    expect(await target(`${command} --registry http://other:2`)).toMatchObject({
      registry: { url: "http://other:2", login: undefined },
    });
    vi.stubEnv("ODRADEK_COMMAND_CONFIG", file);
    vi.stubEnv("ODRADEK_REGISTRY_URL", "http://other:2");
    vi.stubEnv("ODRADEK_REGISTRY_LOGIN", "bob:b");
    expect(await target(command)).toEqual({
      brokers: "other:1",
      login: file,
      registry: { url: "http://other:2", login: "bob:b" },
    });
    expect(await target(`${command} --profile prod`)).toEqual({
      brokers: "prod:1",
      login: profileNamed("prod").file,
      registry,
    });
    vi.stubEnv("ODRADEK_PROFILE", "dev");
    await expect(target(command)).rejects.toThrow("are both set");
  });

  test("is never the local one by accident", async () => {
    await expect(target(`${command} --command-config ${write("login", "")}`)).rejects.toThrow(
      "add --bootstrap or --dir",
    );
    fs.writeFileSync(profileNamed("prod").file, "");
    await expect(target(command)).rejects.toThrow("profile prod names no brokers");
    await profile("delete prod");
    await expect(target(command)).rejects.toThrow('the selected profile "prod" does not exist');
    await expect(target(`${command} --profile prod`)).rejects.toThrow("profile prod does not exist");
    expect(await target(`${command} --bootstrap other:1`)).toEqual({ brokers: "other:1" });
    await profile("use none");
    expect(await target(command)).toEqual({});
  });
});

test("--zookeeper goes with a profile only if a flag names that too", async () => {
  expect(await target("status --zookeeper other:1")).toEqual({});
  await expect(target("restore --zookeeper other:1")).rejects.toThrow("add --profile prod");
  expect(await target("restore --zookeeper prod:3 --profile prod")).toMatchObject({ brokers: "prod:1" });
});

test("only the owner can read a profile, even if it replaces files that others could read", async () => {
  const { file } = profileNamed("prod");
  fs.chmodSync(file, 0o644);
  fs.copyFileSync(file, `${file}.tmp`);
  await expect(profile("create prod --bootstrap a:1")).rejects.toThrow("replace it with --force");
  await profile("create prod --bootstrap a:1 --force");
  expect([file, join(file, "..")].map((path) => fs.statSync(path).mode & 0o777)).toEqual([0o600, 0o700]);
});

test("a name is short, and stays in the directory", async () => {
  for (const name of ["../prod", "a/b", "a\\b", "..", "", "a\n", "a".repeat(65)])
    for (const line of [`create ${name} --bootstrap a:1`, `use ${name}`, `show ${name}`, `delete ${name}`])
      await expect(profile(line)).rejects.toThrow("1 to 64");
  await expect(profile("create none --bootstrap a:1")).rejects.toThrow('is not "none"');
  expect(await profile(`create ${"a".repeat(64)} --bootstrap a:1`)).toContain("created");
});

test("list and show print no secret", async () => {
  const lines = [
    "schema.registry.url=http://u:hunter2@prod:2",
    "my.token=hunter2",
    "vault.secret.id=hunter2",
    "ssl.key.pem=-----",
    "hunter2",
  ];
  fs.appendFileSync(profileNamed("prod").file, lines.join("\n"));
  for (const line of ["list", "list --json", "show", "show prod --json"]) {
    expect(await profile(line)).toContain("http://[hidden]@prod:2");
    expect(await profile(line)).not.toContain("hunter2");
  }
  expect(await profile("show")).toContain("sasl.username=alice\nsasl.password=[hidden]\n");
  expect(await profile("list")).toMatch(/dev +no +dev:1.*\nprod +yes +prod:1/);
  expect(await profile("current")).toBe("prod\n");
});

test.each([
  ["utf8", ""],
  ["utf8", "\uFEFF"],
  ["utf16le", "\uFEFF"],
] as const)("a properties file in %s with the mark %j is copied with absolute paths", async (encoding, mark) => {
  write("密码", "login=bob:hunter2");
  const [ca, key] = [write("证书.pem", ""), write("key.pem", "")];
  const lines = [
    "bootstrap.servers=a:1",
    "ssl.ca.location=证书.pem ",
    `ssl.key.location=${relative(".", key)}`,
    "sasl.password=é",
    "config.providers=file",
    "config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider",
    "schema.registry.url=http://a:2,http://b:2",
    `schema.registry.basic.auth.user.info=\${file:密码:login}`,
  ];
  await profile(`create copy --command-config ${write("client", Buffer.from(mark + lines.join("\r\n"), encoding))}`);
  expect(await saved("copy")).toMatchObject({ "ssl.ca.location": ca, "ssl.key.location": key, "sasl.password": "é" });
  expect(await target("status --profile copy")).toMatchObject({
    brokers: "a:1",
    registry: { url: "http://a:2", login: "bob:hunter2" },
  });
  expect(fs.readFileSync(profileNamed("copy").file, "utf8")).not.toContain("hunter2");
});

test.each([
  ["--tls", "name the brokers"],
  ["--bootstrap a:x", "host:port"],
  ["--bootstrap a --tls-ca missing.pem", "missing.pem"],
  ["--bootstrap a --mechanism PLAIN", "need --user"],
  ["--bootstrap a --registry a:8081", "expected one URL"],
  ["--bootstrap a --registry http://a --registry-user bob", "needs --registry-password-file"],
])("create %s saves nothing", async (options, message) => {
  await expect(profile(`create bad ${options}`)).rejects.toThrow(message);
  expect(await profile("list")).not.toContain("bad");
});

test("create warns of the keys that no command uses", async () => {
  const file = write("app", "isolation.level=read_committed\nmax.request.size=9\nschema.registry.url=http://a:2\n");
  const printed = await profile(`create app --bootstrap a:1 --command-config ${file}`);
  expect(printed.match(/\S+ has no effect/g)).toEqual(["isolation.level has no effect"]);
});

test("--user keeps nothing of another user's login", async () => {
  const file = write("admin", "sasl.mechanism=PLAIN\nsasl.username=admin\nzookeeper.ssl.keystore.location=admin.pem\n");
  await profile(`create al --bootstrap a:1 --command-config ${file} --user al --password-file ${write("pw", "x")}`);
  const settings = await saved("al");
  expect(settings["sasl.mechanism"]).toBe("SCRAM-SHA-512");
  expect(JSON.stringify(settings)).not.toContain("admin");
});

test.each([
  ["secret \t", "secret"],
  [" secret", "secret"],
  ["back\\slash", "back\\slash"],
  ["dom\\user\\new", "dom\\user\\new"],
  ["end\\", "end\\"],
  ["a\\=b", "a=b"],
  ["密码é", "密码é"],
  ["for\\\\java\\u00e9", "for\\\\java\\u00e9"],
])("the password %j in a file of kcat is %j, with and without a profile", async (written, password) => {
  const file = write("kcat", `sasl.password=${written}\nmetadata.broker.list=a:1\n`);
  await profile(`create k --command-config ${file}`);
  expect(await saved("k")).toEqual({ "sasl.password": password, "bootstrap.servers": "a:1" });
  expect((await readCommandConfig(host, file)).property("sasl.password").value).toBe(password);
  expect(await target(`status --command-config ${file}`)).toMatchObject({ brokers: "a:1" });
});

test.each(["metadata.broker.list", "bootstrap.servers"])("%s of a file wins over a local cluster", async (key) => {
  write("odradek.json", '{"version":1,"nodes":1}');
  const line = `status --profile none --command-config ${write("client", `${key}=a:1`)}`;
  expect((await target(line)).brokers).toBe("a:1");
});

test("a file of kcat may have comments in any encoding, but values only in UTF-8", async () => {
  const read = (text: string) => readCommandConfig(host, write("kcat", Buffer.from(text, "latin1")));
  const config = await read("# \xc3\xdc\xc2\xeb\nsasl.username=a\nssl.ca.pem=one\\n\\\n  two");
  expect(config.text("ssl.ca.pem")).toBe("one\ntwo");
  await expect(read("sasl.username=a\nsasl.password=pass1\xe4\xf6")).rejects.toThrow(/kcat:2: .*as UTF-8/);
});

test("a file gives its list of registries and its directory of authorities, with and without a profile", async () => {
  write("0123abcd.0", rootCertificates[0]);
  write("unlisted.pem", rootCertificates[1]);
  const file = write(
    "client",
    `bootstrap.servers=a:1\nschema.registry.url=https://a:2, https://u:hunter2@b:2/\nschema.registry.ssl.ca.location=${home}`,
  );
  await profile(`create two --command-config ${file}`);
  for (const option of ["--profile two", `--command-config ${file}`]) {
    const { ca, ...registry } = (await target(`status ${option}`)).registry;
    expect(registry).toEqual({ url: "https://a:2", otherUrls: ["https://b:2"], login: "u:hunter2" });
    expect(ca.replace(/\s/g, "")).toBe(rootCertificates[0].replace(/\s/g, ""));
  }
  expect(await profile("show two")).toContain("https://a:2,https://[hidden]@b:2/");
});

test.each([
  "security.protocol=TLS",
  "bootstrap.servers=a:x",
  "ssl.ca.location=missing.pem",
  "schema.registry.url=a:8081",
  "sasl.mechanism=NONE",
])("the error for %s names its line and key", async (line) => {
  const valid = "bootstrap.servers=a:1 security.protocol=SASL_SSL sasl.mechanism=PLAIN sasl.username=a sasl.password=b";
  const file = write("client", [...valid.split(" "), line].join("\n"));
  await expect(profile(`create bad --command-config ${file}`)).rejects.toThrow(`${file}:6: ${line.split("=")[0]}`);
});

test("a file of kcat without a password is not blamed on a JAAS entry", async () => {
  const file = write("client", "security.protocol=SASL_PLAINTEXT\nsasl.mechanisms=PLAIN\nsasl.username=a");
  await expect(profile(`create p --bootstrap a:1 --command-config ${file}`)).rejects.toThrow(
    `${file}:3: sasl.username needs sasl.password`,
  );
});

test("what follows a password is not hidden unless it may be a secret", async () => {
  const file = write("client", "sasl.password=hunter2\nacks=all\nclient.id=me\nssl.ca.location=/run/secret/ca.pem");
  expect(await profile(`create p --bootstrap a:1 --command-config ${file}`)).toContain(`${file}:2: acks has no effect`);
  expect(await profile("show p")).toContain("=[hidden]\nacks=all\nclient.id=me\nssl.ca.location=/run/secret/ca.pem\n");
});

test("delete --dry-run keeps the profile", async () => {
  expect(await profile("delete dev --dry-run")).toContain("would delete profile dev");
  expect(await saved("dev")).toEqual({ "bootstrap.servers": "dev:1" });
});

test("importing a provider's path that is not ASCII says how to write it", async () => {
  const file = write(
    "client.properties",
    "bootstrap.servers=a:9092\nconfig.providers=file\n" +
      "config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n" +
      "client.id=${file:密码/p.properties:id}\n",
  );
  await expect(profile(`create other --command-config ${file}`)).rejects.toThrow("\\uXXXX");
});

test("a password that ends in a blank is kept as it is, with a warning", async () => {
  const said = await profile(
    `create blank --bootstrap a:1 --user alice --password-file ${write("blank", "secret \r\n")}`,
  );
  expect(said).toMatch(/warning: the password in \S+ ends with a blank/);
  expect(await saved("blank")).toMatchObject({ "sasl.password": "secret " });
});

test("a profile refuses another cluster than its first, until it is accepted or gets other brokers", async () => {
  const refusalOf = (clusterId: string) =>
    expectedAt(host, profileHome(profileNamed("dev"))).refusal({ host: "dev", port: 1 }, clusterId);
  expect([await refusalOf("first"), await refusalOf("first")]).toEqual([undefined, undefined]);
  expect((await refusalOf("second")).message).toMatch(/its id is second.*the id first.*odradek profile accept dev$/);
  await profile("accept dev");
  expect([await refusalOf("second"), await refusalOf("first")]).toEqual([undefined, expect.any(Error)]);
  await profile("create dev --bootstrap dev:2,dev:1 --tls --force");
  expect(await refusalOf("third")).toBeInstanceOf(Error);
  await profile("create dev --bootstrap other:1 --force");
  expect(await refusalOf("third")).toBeUndefined();
  expect(await profile("list --json")).not.toContain("cluster-id");
});
