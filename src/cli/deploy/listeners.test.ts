// @tier release
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { afterAll, describe, expect, test } from "vitest";
import { stringify } from "yaml";
import { RELEASE, serverFacts, surveyOf, UNITS } from "../../../test/support/deploy/surveys.ts";
import { temporaryDirectory } from "../../../test/support/harness/processes.ts";
import { EXPIRED, TestAuthority } from "../../../test/support/security/certificates.ts";
import { filesDisk } from "../../../test/support/simulated/files-disk.ts";
import { expiryNotices } from "../../host/tls/expiry.ts";
import { readBrokerConfig } from "../../kafka/config/broker-config.ts";
import { OperationalError } from "../../lib/error.ts";
import { decodeProperties } from "../../lib/java/properties.ts";
import { parseClusterFile } from "../../run/deploy/cluster-file/load.ts";
import { controllerSettings } from "../../run/deploy/kraft/settings.ts";
import { brokerAddresses } from "../../run/deploy/cluster-file/brokers.ts";
import { planDeploy } from "../../run/deploy/plan/plan.ts";
import { certificatesIn } from "../../run/deploy/security/certificates.ts";
import { newVault, rotatedVault } from "../../run/deploy/security/vault.ts";
import { setupOf } from "../../run/deploy/survey/setup.ts";
import { targetOf } from "./inspect.ts";
import { prepareSecurity } from "./security.ts";

const NOW = Date.UTC(2030, 0);
const CONFIG = "/opt/kafka/config";
const directory = temporaryDirectory();
afterAll(() => directory.remove());

const [company, other] = await Promise.all(["Company", "Other"].map((name) => TestAuthority.create(name)));
const issuing = await TestAuthority.create("Issuing", company);
const NAMES = ["a", "b", "c", "d", "gateway"];
const bundle = ({ key, certificate }, ...chain) =>
  [key, certificate, ...chain.map(({ root }) => root.certificate)].join("");
const FILES = {
  "/first": bundle(await issuing.issue("CN=first", NAMES), issuing, company),
  "/renewed": bundle(await issuing.issue("CN=renewed", NAMES), issuing, company),
  "/other": bundle(await other.issue("CN=other", [...NAMES, "new"]), other),
  "/expired": bundle(await issuing.issue("CN=expired", NAMES, EXPIRED), issuing, company),
  "/due": bundle(
    await issuing.issue("CN=due", NAMES, { ...EXPIRED, notAfter: new Date(NOW + 5 * 86_400_000) }),
    issuing,
    company,
  ),
  "/only-a": bundle(await issuing.issue("CN=a", ["a"]), issuing, company),
  "/chain": issuing.root.certificate + company.root.certificate,
};
const OAUTH = { port: 9097, login: "oauth", oauth: { keys: "file:/keys", issuer: "id", audience: "kafka" } };
const DEVICES = { port: 9096, login: "certificate", clientAuthority: "/chain" };

const specOf = (content) =>
  parseClusterFile(stringify({ hosts: ["a", "b", "c"], security: true, ...content }), `${directory.path}/cluster.yaml`);
const using = (file, more = {}) => specOf({ certificate: { file }, ...more });

/** A broker, read from its files as Kafka would, and not as the deployer does. */
function brokerOf(files) {
  const read = (path) => decodeProperties(files.get(path) ?? Buffer.alloc(0), path);
  const settings = read(`${CONFIG}/server.properties`);
  const value = (key) => settings.get(key)?.value;
  const ports = new Map(
    value("listeners")
      .split(",")
      .map((one) => [one.split(":")[0], Number(one.split(":").at(-1))]),
  );
  const chainOf = (name) => {
    const own = (key) => value(`listener.name.${name.toLowerCase()}.${key}`) ?? value(key);
    const [, path, key] = /^\$\{file:(.*):(\w+)\}$/.exec(own("ssl.keystore.certificate.chain")) ?? [];
    const pem = path === undefined ? files.get(own("ssl.keystore.location")) : read(path).get(key).value;
    return certificatesIn(pem).map((one) => new X509Certificate(one));
  };
  return {
    settings,
    ports,
    dials: value("inter.broker.listener.name") ?? value("security.inter.broker.protocol") ?? "PLAINTEXT",
    trusted: certificatesIn(files.get(value("ssl.truststore.location"))),
    subjectOf: (name) => chainOf(name)[0].subject,
    serves: (name, trusted) =>
      ports.has(name) &&
      (name === "PLAINTEXT" || trusted.some((one) => chainOf(name).at(-1).verify(new X509Certificate(one).publicKey))),
  };
}

/** Servers that are only their files. */
class Cluster {
  files = new Map();

  static async of(spec) {
    const cluster = Object.assign(new Cluster(), { vault: await newVault(NOW) });
    if (spec.security) await cluster.deploy(spec);
    else for (const node of spec.nodes) cluster.files.set(node.address, serverFacts(spec, node.address, node).files);
    return Object.assign(cluster, { running: spec });
  }

  get brokers() {
    return [...this.files.values()].map(brokerOf);
  }

  get authorities() {
    return certificatesIn(readFileSync(`${directory.path}/cluster-secrets/ca.pem`));
  }

  subjects(name = "SASL_SSL") {
    return [...new Set(this.brokers.map((broker) => broker.subjectOf(name)))];
  }

  async prepare(spec, goal = {}) {
    const facts = [...this.files].map(([address, files]) => [address, { files, setup: setupOf(spec, files) }]);
    const survey = surveyOf(spec, { running: this.running, facts: Object.fromEntries(facts) });
    const host = { clock: { wallMs: () => NOW }, disk: filesDisk(FILES) };
    const fleet = { login: () => Promise.reject(new OperationalError("ERR_SSH", "no ssh")) };
    return { survey, ...(await prepareSecurity({ spec, host, fleet, vault: this.vault }, survey, goal)) };
  }

  async findings(spec, goal) {
    return (await this.prepare(spec, goal)).findings
      .map(({ severity, code, message }) => `${severity} ${code}: ${message}`)
      .join("\n");
  }

  /** Stops after so many updates. `trusted` is what running clients have. Returns the number of restarts. */
  async deploy(spec, goal = {}, { trusted, updates = Infinity } = {}) {
    const { survey, site, findings, security } = await this.prepare(spec, goal);
    expect(findings.filter(({ severity }) => severity === "problem")).toEqual([]);
    const steps = planDeploy(
      { spec: security.checkedSpec, units: UNITS, release: RELEASE, stages: security.stages },
      survey,
    );
    security.begin();
    let [stage, restarts] = [site, 0];
    for (const step of steps) {
      if (step.kind === "begin") ({ stage } = step);
      for (const { place, files, restart } of step.updates ?? []) {
        if (updates-- === 0) return undefined;
        const contents = files.map(({ file }) => [file.path, Buffer.from(file.content)]);
        this.files.set(place.address, new Map([...(this.files.get(place.address) ?? []), ...contents]));
        if (restart.includes("kafka")) restarts++;
        this.#check(stage, trusted);
      }
    }
    await security.finish();
    this.running = spec;
    return restarts;
  }

  /** Interrupts the deploy after each update. */
  async stumble(spec, goal, trusted) {
    for (let runs = 1; runs < 50; runs++)
      if ((await this.deploy(spec, goal, { trusted, updates: 1 })) !== undefined) return runs;
    throw new Error("the deploy does not end");
  }

  #check({ spec, access }, trusted) {
    const { brokers } = this;
    for (const to of brokers) {
      expect(brokers.filter((from) => !to.serves(from.dials, from.trusted))).toEqual([]);
      const [name] = [...to.ports].find(([, port]) => port === brokerAddresses(spec)[0].port);
      expect(to.serves(name, access?.kafka.tls.credentials.trusted)).toBe(true);
      if (trusted !== undefined) expect(to.serves("SASL_SSL", trusted)).toBe(true);
      expect(to.trusted).not.toContain(company.root.certificate);
    }
  }
}

describe("a certificate of your own", () => {
  test("is on a new cluster from the start, with settings that a broker accepts", async () => {
    const cluster = await Cluster.of(
      using("/first", { listeners: { outside: { port: 9095 }, devices: DEVICES, sso: OAUTH } }),
    );
    for (const name of ["SASL_SSL", "OUTSIDE", "DEVICES", "SSO"]) expect(cluster.subjects(name)).toEqual(["CN=first"]);
    expect(cluster.subjects("INTERNAL")).toEqual(["CN=odradek"]);
    const { notes } = readBrokerConfig(cluster.brokers[0].settings, "");
    expect(notes.filter(({ tags }) => !tags?.includes("unresolved-variable"))).toEqual([]);
    const clients = cluster.files.get("a").get(`${CONFIG}/security/kafka/listener-devices.clients.pem`);
    expect(String(clients)).toBe(issuing.root.certificate);
    const admin = readFileSync(`${directory.path}/cluster-secrets/admin.properties`, "utf8");
    const [, ofZooKeeper] = /^zookeeper.ssl.truststore.location=(.*)/m.exec(admin);
    expect(readFileSync(ofZooKeeper, "utf8")).toBe(cluster.vault.secrets.authority.certificate);
  });

  test("comes and goes without a broken link, wherever the deploy is interrupted", async () => {
    const cluster = await Cluster.of(specOf({}));
    const generated = cluster.authorities;
    expect(await cluster.findings(using("/first"))).toMatch(/authority-pending: .* must trust CN=Company/);
    expect(await cluster.stumble(using("/first"), {}, generated)).toBe(6);
    expect(cluster.authorities).toEqual([...generated, company.root.certificate]);
    await cluster.deploy(using("/first"), { switchAuthority: true }, { trusted: cluster.authorities, updates: 1 });
    expect(await cluster.deploy(using("/first"), {}, { trusted: cluster.authorities })).toBe(0);
    expect(cluster.subjects()).toEqual(["CN=first"]);

    await cluster.deploy(specOf({}), {}, { trusted: [company.root.certificate] });
    expect(await cluster.deploy(specOf({}), { switchAuthority: true }, { trusted: cluster.authorities })).toBe(0);
    expect([cluster.subjects(), cluster.authorities]).toEqual([["CN=odradek"], generated]);
  });

  test("waits for the brokers' move, even with the flag", async () => {
    const cluster = await Cluster.of(specOf({}));
    expect(await cluster.stumble(using("/first"), { switchAuthority: true })).toBe(9);
    expect(cluster.subjects()).toEqual(["CN=first"]);
  });

  test("is there once a running plaintext cluster has been secured", async () => {
    const cluster = await Cluster.of(specOf({ security: false }));
    await cluster.deploy(using("/first"));
    await cluster.deploy(using("/first"), { closePlaintext: true }, { trusted: [company.root.certificate] });
    expect(Object.fromEntries(cluster.brokers[0].ports)).toEqual({ SASL_SSL: 9093, INTERNAL: 9091 });
  });

  test.each([
    ["odradek", 0],
    ["apache", 3],
  ])("is renewed under %s with %i restarts", async (engine, restarts) => {
    const more = { engine, tarball: "kafka.tgz" };
    const cluster = await Cluster.of(using("/first", more));
    expect(await cluster.deploy(using("/renewed", more), {}, { trusted: [company.root.certificate] })).toBe(restarts);
    expect(cluster.subjects()).toEqual(["CN=renewed"]);
  });

  test("is held back if its root is new, and then no new host or name can be served", async () => {
    const outside = (advertised) => ({
      listeners: { outside: { port: 9095 } },
      hosts: [{ address: "a", listeners: { outside: { advertised } } }, "b", "c"],
    });
    const cluster = await Cluster.of(using("/first", outside("gateway")));
    expect((await cluster.prepare(using("/other", outside("gateway")))).security.isIncomplete).toBe(true);
    await cluster.deploy(using("/other", outside("gateway")), {}, { trusted: [company.root.certificate] });
    expect(await cluster.findings(using("/other", outside("new")))).toMatch(
      /problem .* outside has no certificate for new/,
    );
    expect(await cluster.findings(using("/other", { hosts: NAMES.slice(0, 4) }))).toMatch(
      /problem .* no certificate for d/,
    );
    expect(await cluster.findings(using("/other"), { switchAuthority: true })).toMatch(
      /listener-closed[^]*authority-switch/,
    );
  });

  test("stays through a rotation, while a listener with the generated one follows it", async () => {
    const spec = specOf({ listeners: { own: { port: 9095, certificate: { file: "/first" } }, plain: { port: 9096 } } });
    const cluster = await Cluster.of(spec);
    cluster.vault = await rotatedVault(cluster.vault, NOW);
    await cluster.deploy(spec, { finishRotation: true });
    expect(cluster.subjects("OWN")).toEqual(["CN=first"]);
    expect(cluster.brokers.every((one) => one.serves("PLAIN", [cluster.vault.secrets.authority.certificate]))).toBe(
      true,
    );
  });

  test.each([
    ["/expired", /^problem certificate: \/expired: its certificate CN=expired has expired/],
    [
      "/only-a",
      /^problem certificate-name: .* is for DNS:a, but the clients' listener advertises b\.\n.* advertises c\.$/,
    ],
    ["/chain", /^problem certificate: file \(\/chain\): found no private key/],
    ["/missing", /^problem certificate: file \(\/missing\): the file can't be read/],
  ])("%s is refused", async (file, finding) => {
    expect(await (await Cluster.of(specOf({}))).findings(using(file))).toMatch(finding);
  });

  test("is reported before it expires, from its file and from the servers", async () => {
    const spec = using("/due");
    const cluster = await Cluster.of(spec);
    expect(await cluster.findings(spec)).toMatch(/^warning certificate-expiry: .*CN=due of \/due expires in 5 days/);
    // Status and doctor look at the servers, also once the file has been renewed.
    const { site, survey } = await cluster.prepare(using("/renewed"));
    expect(expiryNotices(targetOf(site, survey.servers).storedCertificates, "deploy")).toMatchObject([
      {
        message: expect.stringContaining("CN=due of the clients' listener"),
        fix: expect.stringContaining("odradek deploy"),
      },
    ]);
  });

  test("is renewed for each broker of a host, which has its own ports", async () => {
    const more = { hosts: [{ address: "a", brokers: 2 }, "b", "c"], listeners: { outside: { port: 9095 } } };
    const cluster = await Cluster.of(using("/first", more));
    expect(await cluster.deploy(using("/renewed", more))).toBe(0);
    const files = cluster.files.get("a");
    const second = brokerOf(
      new Map(files).set(`${CONFIG}/server.properties`, files.get(`${CONFIG}/server-2.properties`)),
    );
    expect(Object.fromEntries(second.ports)).toEqual({ SASL_SSL: 9192, INTERNAL: 9191, OUTSIDE: 9195 });
    expect(["SASL_SSL", "OUTSIDE"].map(second.subjectOf)).toEqual(["CN=renewed", "CN=renewed"]);
  });

  test("is not named in a KRaft controller's settings", () => {
    const spec = using("/first", {
      engine: "apache",
      tarball: "kafka.tgz",
      kraft: true,
      listeners: { devices: DEVICES },
    });
    const settings = controllerSettings({ ...spec, internal: { stage: "used", port: 9091 } }, spec.nodes[0]);
    expect([...settings.values()].filter(({ value }) => value.includes("/listener-"))).toEqual([]);
  });
});

test.each([
  [{ security: false, certificate: { file: "x" } }, "certificate: this needs security: true"],
  [{ hosts: [{ address: "a", certificate: { file: "x" } }, "b"] }, "hosts.certificate.file: missing"],
  [{ hosts: [{ address: "a", listeners: { x: { advertised: "gateway" } } }] }, "there is no such listener"],
  [{ listeners: { internal: { port: 9095 } } }, "this name is reserved"],
  [{ listeners: { "a.b": { port: 9095 } } }, "expected a name of up to 30"],
  [{ listeners: { x: { port: 9092 } } }, "9092 is also the value of"],
  [{ certificate: { file: "x" }, listeners: { x: { port: 9091 } } }, "9091 is also the value of ports.internal"],
  [{ listeners: { x: { port: 9095, login: "certificate" } } }, "add clientAuthority"],
  [{ listeners: { x: { port: 9095, clientAuthority: "x" } } }, "this needs login: certificate"],
  [{ listeners: { x: { ...OAUTH, oauth: { ...OAUTH.oauth, keys: "http://id/keys" } } } }, "expected an https:// URL"],
  [{ listeners: { x: OAUTH, y: { ...OAUTH, port: 9098, oauth: { ...OAUTH.oauth, issuer: "b" } } } }, "two providers"],
  [{ listeners: { x: OAUTH }, engine: "apache", tarball: "kafka.tgz" }, "use scram or certificate"],
  [{ listeners: { x: OAUTH }, settings: { "super.users": "User:oauth/ops" } }, "could act as a broker"],
  [{ listeners: { x: DEVICES }, settings: { "super.users": "User:CN=ops" } }, "could act as a broker"],
  [
    { listeners: { x: DEVICES }, settings: { "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/" } },
    "could then pass for",
  ],
  [
    { listeners: { x: { port: 9095 } }, settings: { "listener.name.x.sasl.enabled.mechanisms": "PLAIN" } },
    "follows from",
  ],
  [
    {
      listeners: { x: { port: 9095 } },
      hosts: ["a", "b"].map((address) => ({ address, listeners: { x: { advertised: "gateway" } } })),
    },
    "several hosts would advertise gateway:9095",
  ],
])("the cluster file %j is refused", (content, problem) => {
  expect(() => specOf(content)).toThrow(problem);
});
