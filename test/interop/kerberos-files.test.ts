// @tier release
import { chmodSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { clientOfService, targetOfService } from "../../src/host/kerberos/login-module.ts";
import { realHost } from "../../src/host/real/host.ts";
import { parseJaasFile } from "../../src/lib/java/jaas.ts";
import { kerberosClientIn, kerberosServiceIn } from "../../src/zookeeper/security/logins.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { freePort, run } from "../support/harness/processes.ts";
import { condaKerberos } from "../support/kerberos/builds.ts";
import { hasKdc, Kdc, REALM } from "../support/kerberos/kdc.ts";
import { aesKeyOf, keytabOf } from "../support/kerberos/keytabs.ts";
import { probe, WITHOUT_PRIVILEGES } from "../support/kerberos/site.ts";

const conda = hasKdc ? await condaKerberos() : undefined;
const SERVER = "kafka/localhost";
const WRONG_KEY = Buffer.alloc(32, 7);

/** The KDC is conda-forge's, because its aliases imitate the accounts of Active Directory. */
describe.runIf(conda !== undefined)("the files that Java takes", () => {
  const { kerberos } = realHost({ logLevel: "silent" });
  let kdc: Kdc;
  let count = 0;
  const realms = (lines = `kdc = 127.0.0.1:${kdc.port}`) => `[realms]\n${REALM} = {\n${lines}\n}\n`;
  const defaults = (lines = "") =>
    `[libdefaults]\n${lines}\ndefault_realm = ${REALM}\ndns_lookup_kdc = false\ndns_canonicalize_hostname = false\n`;

  /** Each has a keytab of its own, and thus no tickets yet. */
  function setUp({ config = defaults() + realms(), keytab = readFileSync(kdc.keytab(SERVER)), service = "kafka" }) {
    const files = { config: kdc.write(`${++count}.conf`, config), keytab: kdc.path(`${count}.keytab`), service };
    writeFileSync(files.keytab, keytab);
    return files;
  }

  async function logIn({ config, keytab, service }) {
    process.env["KRB5_CONFIG"] = config;
    const own = { principal: `${service}/localhost`, keytab };
    const { token } = await kerberos.initiate(clientOfService(own), targetOfService(own));
    return (await kerberos.accept(own, token)).principal;
  }

  async function expectBothLogIn(variants, user = SERVER) {
    const [names, setUps] = [Object.keys(variants), Object.values(variants).map(setUp)];
    const input = setUps.map((files) => Object.values(files).join("\t")).join("\n");
    const java = await run(JAVA, jvm(".", join(import.meta.dirname, "../support/kerberos/SelfLogins.java")), {
      input,
      timeoutMs: 120_000,
    });
    const lines = java.stdout.split("\n");
    for (const [index, name] of names.entries()) {
      expect.soft(lines[index], `Java, ${name} ${java.stderr}`).toBe(`${user}@${REALM}`);
      expect.soft(await logIn(setUps[index]).catch(String), name).toBe(`${user}@${REALM}`);
    }
  }

  function requestOf(keytab = kdc.keytab(SERVER)) {
    const service = { principal: SERVER, keytab };
    return { kind: "logIn", client: clientOfService(service), target: targetOfService(service), service };
  }

  beforeAll(async () => {
    kdc = await Kdc.create(join(conda, "sbin"));
    await kdc.add([SERVER, "account"]);
    await kdc.admin("add_alias alias/localhost account");
    await kdc.start();
  });
  afterAll(() => kdc.remove());

  test("krb5.conf in each of Java's spellings", async () => {
    const address = `127.0.0.1:${kdc.port}`;
    mkdirSync(kdc.path("conf.d"));
    kdc.write("conf.d/realms.conf", realms(`kdc = '${address}'`));
    kdc.write("conf.d/realms.conf.old", "[ignored");
    const configs = {
      "an indented section": ` ${defaults()} ${realms()}`,
      "carriage returns": (defaults() + realms()).replaceAll("\n", "\r"),
      "trailing NUL bytes": `${defaults()}${realms()}\0\0\0\0`,
      "empty values": defaults("default_ccache_name =\nextra_addresses = ''") + realms(),
      "a name with a space": defaults("default realm = OTHER\n= nothing") + realms(),
      "comments after values":
        defaults("allow_weak_crypto = false # policy\nudp_preference_limit = 1 # TCP") + realms(),
      "a long comment": `${defaults(`# ${"long ".repeat(500)}`)}${realms()}`,
      "a lifetime in capitals": defaults("ticket_lifetime = 1H") + realms(),
      "a brace on the next line": `${defaults()}[realms]\n${REALM} =\n# ours\n{ kdc = ${address}\n}\n`,
      "a quoted list of KDCs": defaults() + realms(`kdc = " 127.0.0.1:${await freePort()}, ${address} "`),
      "KDCs without a valid port": defaults() + realms(`kdc = ${address}\nkdc = ::1\nkdc = 127.0.0.1:kerberos`),
      "an included file": `include ${kdc.path("conf.d/realms.conf")}\n${defaults()}`,
      "an included directory": `  includedir ${kdc.path("conf.d")}\n${defaults()}`,
    };
    await expectBothLogIn(Object.fromEntries(Object.entries(configs).map(([name, config]) => [name, { config }])));
  });

  test("a section that only Java reads is named with its line if the login fails", async () => {
    const capitals = setUp({ config: defaults() + realms().replace("[realms]", "[ Realms ]") });
    await expect(logIn(capitals)).rejects.toThrow(
      `${capitals.config}, line 6: this section is ignored, unless the line is exactly [realms]`,
    );
    const indented = kdc.write("indented.conf", `# ours\n ${realms()}`);
    await expect(logIn(setUp({ config: `include ${indented}\n${defaults()}` }))).rejects.toThrow(
      `${indented}, line 2: this section is ignored`,
    );
  });

  test("a krb5.conf that the library can't read is named with its line", async () => {
    const broken = kdc.write("broken.conf", "[libdefaults]\n\nforwardable\n");
    await expect(logIn(setUp({ config: `include ${broken}\n` }))).rejects.toThrow(
      `${broken}, line 3: expected NAME = VALUE`,
    );
    const missing = setUp({ config: `# ours\nincludedir ${kdc.path("none")}\n` });
    await expect(logIn(missing)).rejects.toThrow(`correct ${missing.config}, line 2`);
    const loop = kdc.write("loop.conf", `include ${kdc.path("loop.conf")}\n`);
    // In KRB5_CONFIG, a renewal in the background could give this file to the library, whose stack would overflow.
    vi.stubEnv("KAFKA_OPTS", `-Djava.security.krb5.conf=${loop}`);
    onTestFinished(() => void vi.unstubAllEnvs());
    await expect(logIn(missing)).rejects.toThrow(`${loop}, line 1: ${loop} includes itself`);
  });

  test.each([
    ["another included file", "[appdefaults]\nname = 'quoted'\n", ""],
    ["the main file", "", " [appdefaults]\n"],
  ])("a server outlasts an included file, if %s is converted", async (_, sibling, main) => {
    const directory = kdc.path(`${++count}.d`);
    mkdirSync(directory);
    writeFileSync(join(directory, "sibling"), sibling);
    const [listed, named] = [join(directory, "listed"), kdc.write(`${count}.named`, "")];
    writeFileSync(listed, "[libdefaults]\n");
    const files = setUp({ config: `includedir ${directory}\ninclude ${named}\n${defaults()}${realms()}${main}` });
    await logIn(files);
    const { client, target, service } = requestOf(files.keytab);
    const { token } = await kerberos.initiate(client, target);
    for (const path of [listed, named]) rmSync(path);
    writeFileSync(files.config, defaults() + realms());
    expect(await kerberos.accept(service, token)).toMatchObject({ principal: `${SERVER}@${REALM}` });
  });

  test("an included file with only indented sections has no effect", async () => {
    const indented = kdc.write("indented.conf", " [libdefaults]\n default_realm = OTHER.TEST\n");
    expect(await logIn(setUp({ config: `include ${indented}\n${defaults()}${realms()}` }))).toBe(`${SERVER}@${REALM}`);
  });

  test("an unreadable krb5.conf is named, unless another of the list can be read", async () => {
    const secret = kdc.write("secret.conf", defaults() + realms());
    chmodSync(secret, 0);
    const logInWith = (other) =>
      probe([requestOf()], { launcher: WITHOUT_PRIVILEGES, env: { KRB5_CONFIG: `${secret}:${other}` } });
    expect(await logInWith(kdc.path("none"))).toEqual([expect.stringContaining(`cannot read ${secret}: EACCES`)]);
    expect(await logInWith(kdc.config)).toEqual([`${SERVER}@${REALM}`]);
  });

  test("keytabs as ktutil and Windows write them", async () => {
    const key = await aesKeyOf(kdc, SERVER);
    const entries = {
      "capitals in the host": [["kafka/LOCALHOST", 2, key]],
      "a shared key with another version": [
        ["kafka/other", 1, key],
        [SERVER, 1, key],
      ],
      "version 0": [[SERVER, 0, key]],
      "a corrected entry after a wrong one": [
        [SERVER, 2, WRONG_KEY],
        [SERVER, 2, key],
      ],
      "a newer key in capitals": [
        [SERVER, 1, WRONG_KEY],
        ["KAFKA/localhost", 2, key],
      ],
    };
    await expectBothLogIn(
      Object.fromEntries(Object.entries(entries).map(([name, list]) => [name, { keytab: keytabOf(list) }])),
    );
  });

  test("a keytab that only kinit takes works too, and another principal's key does not", async () => {
    const key = await aesKeyOf(kdc, SERVER);
    const keytab = keytabOf([
      [SERVER, 2, key],
      [SERVER, 2, WRONG_KEY],
      ["KAFKA/localhost", 9, WRONG_KEY],
    ]);
    const files = setUp({ keytab });
    expect(await logIn(files)).toBe(`${SERVER}@${REALM}`);
    const own = { principal: SERVER, keytab: files.keytab };
    const { token } = await kerberos.initiate(clientOfService(own), targetOfService(own));
    const shared = setUp({
      keytab: keytabOf([
        [SERVER, 2, key],
        ["guarded/localhost", 2, WRONG_KEY],
      ]),
    });
    await expect(kerberos.accept({ principal: "guarded/localhost", keytab: shared.keytab }, token)).rejects.toThrow(
      "cannot accept",
    );
  });

  test("a service whose principal is an alias logs in as its account", async () => {
    const keytab = keytabOf([["alias/localhost", 2, await aesKeyOf(kdc, "account")]]);
    await expectBothLogIn(
      { alias: { config: defaults("canonicalize = true") + realms(), keytab, service: "alias" } },
      "account",
    );
  });

  test("a ticket cache serves its principal in any case, and no other", async () => {
    process.env["KRB5_CONFIG"] = kdc.config;
    const path = kdc.path("account.cache");
    await kdc.run("kinit", "-c", path, "-kt", kdc.keytab("account"), "account");
    const initiate = (principal) =>
      kerberos.initiate(
        { ...clientOfService({ principal }), source: { kind: "cache", path } },
        targetOfService({ principal: SERVER }),
      );
    expect(await initiate("Account")).toMatchObject({ principal: `account@${REALM}` });
    await expect(initiate("other")).rejects.toThrow("cannot use the ticket cache");
  });

  test("a JAAS entry that can't log in is named with its line", async () => {
    process.env["KRB5_CONFIG"] = kdc.config;
    const text = `Server {\n${kdc.module(SERVER, "/missing")}\n};\nClient {\n\n${kdc.module(SERVER).replace("useKeyTab=true", "")}\n};`;
    const file = { path: "jaas.conf", sections: parseJaasFile(text, "jaas.conf") };
    await expect(kerberos.checkService(kerberosServiceIn(file, "Server"))).rejects.toThrow(
      /\/missing.*Server in jaas.conf, line 2/,
    );
    expect(() => kerberosClientIn(file, "Client")).toThrow("Client in jaas.conf, line 6: a Kerberos login needs");
  });
});
