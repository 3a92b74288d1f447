// @tier release
import { X509Certificate } from "node:crypto";
import { describe, expect, test } from "vitest";
import { shortOrFull } from "../../../../test/support/harness/iterations.ts";
import { RELEASE, serverFacts, specOf, surveyOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { readBrokerConfig } from "../../../kafka/config/broker-config.ts";
import { parseLoginModule } from "../../../lib/java/jaas.ts";
import { decodeProperties } from "../../../lib/java/properties.ts";
import { usersOf } from "../../node/security/credentials.ts";
import { readMemberConfig } from "../../../zookeeper/config/member-config.ts";
import { planDeploy } from "../plan/plan.ts";
import { checkInstallation } from "../preflight/installation.ts";
import { checkSecurityStages } from "../preflight/security-stages.ts";
import { checkSecurity } from "../preflight/security.ts";
import { setupOf } from "../survey/setup.ts";
import { certificatesIn, identityIn } from "./certificates.ts";
import { asFound, asLeft, securityPath, securityStages } from "./stages.ts";
import { newVault, rotatedVault } from "./vault.ts";

const NOW = Date.UTC(2030, 0);
const CONFIG = "/opt/kafka/config";
const HOSTS = "1=a 2=b 3=c";
const secured = (hosts = HOSTS, more = "") => specOf(hosts, `security: true\n${more}`);
const VAULT = { ...(await newVault(NOW)), isNew: false };

const verified = new Map();
function trusts(authorities, certificate) {
  const key = authorities.join() + certificate;
  const isSigned = (one) => new X509Certificate(certificate).verify(new X509Certificate(one).publicKey);
  if (!verified.has(key)) verified.set(key, authorities.some(isSigned));
  return verified.get(key);
}

/** What a node does, read from its files as the servers' manuals describe, and not as the deployer reads them. */
function nodeOf(address, files) {
  const read = (name) => decodeProperties(files.get(`${CONFIG}/${name}`) ?? Buffer.alloc(0), name);
  const [server, zoo, secrets] = ["server", "zookeeper", "security/kafka/secrets"].map((one) =>
    read(`${one}.properties`),
  );
  const tls = (service) => ({
    authorities: certificatesIn(files.get(`${CONFIG}/security/${service}/ca.pem`)),
    certificate: /-----BEGIN CERT.*/s.exec(String(files.get(`${CONFIG}/security/${service}/node.pem`)))?.[0],
  });
  const isOn = (properties, key) => properties.get(key)?.value === "true";
  const jaas = secrets.has("jaas") ? parseLoginModule(secrets.get("jaas").value, "").options : new Map();
  const listeners = server.get("listeners")?.value.split(",") ?? [];
  return {
    address,
    server,
    zoo,
    broker: {
      ...tls("kafka"),
      jaas,
      ports: new Map(listeners.map((one) => [one.split(":")[0], Number(one.split(":").at(-1))])),
      dials: server.get("security.inter.broker.protocol")?.value ?? "PLAINTEXT",
      allows: (user) =>
        !server.has("authorizer.class.name") || server.get("super.users").value.split(";").includes(`User:${user}`),
      zookeeperTls: isOn(server, "zookeeper.ssl.client.enable"),
      setsAcls: isOn(server, "zookeeper.set.acl"),
      encoders: [
        secrets.get("encoder")?.value,
        server.has("password.encoder.old.secret") && secrets.get("oldEncoder").value,
      ],
    },
    member: zoo.size > 0 && {
      ...tls("zookeeper"),
      dialsTls: isOn(zoo, "sslQuorum"),
      takesPeer: (usesTls) => isOn(zoo, "portUnification") || usesTls === isOn(zoo, "sslQuorum"),
      takesClient: (usesTls) =>
        usesTls ? zoo.has("secureClientPort") || isOn(zoo, "client.portUnification") : zoo.has("clientPort"),
    },
  };
}

const mutual = (a, b) => trusts(a.authorities, b.certificate) && trusts(b.authorities, a.certificate);

/** A client without `authorities` uses plaintext. */
function serves(broker, { port, authorities, user, password }) {
  if (authorities === undefined) return broker.ports.get("PLAINTEXT") === port && broker.allows("ANONYMOUS");
  const isKnown = broker.jaas.get(`user_${user}`) === password && broker.allows(user);
  return broker.ports.get("SASL_SSL") === port && trusts(authorities, broker.certificate) && isKnown;
}

function brokenLinks(nodes, clients) {
  return nodes.flatMap((from) =>
    nodes.flatMap((to) => {
      const { dials, jaas, authorities, zookeeperTls } = from.broker;
      const login = dials === "SASL_SSL" && { authorities, user: jaas.get("username"), password: jaas.get("password") };
      const links = {
        brokers: serves(to.broker, { port: to.broker.ports.get(dials) ?? -1, ...login }),
        session:
          !to.member || (to.member.takesClient(zookeeperTls) && (!zookeeperTls || mutual(from.broker, to.member))),
        znodes: !to.broker.setsAcls || zookeeperTls,
        members:
          !from.member ||
          !to.member ||
          (to.member.takesPeer(from.member.dialsTls) && (!from.member.dialsTls || mutual(from.member, to.member))),
        clients: clients.every((client) => serves(to.broker, client)),
      };
      const [dialer, listener] = [from, to].map(({ server }) => server.size > 0);
      const exists = { brokers: dialer && listener, session: dialer, znodes: dialer, members: true, clients: listener };
      return Object.keys(links)
        .filter((name) => exists[name] && !links[name])
        .map((name) => `${name}: ${from.address} to ${to.address}`);
    }),
  );
}

const PLAIN_CLIENT = { port: 9092 };
const adminOf = ({ secrets, previous }, port) => ({
  port,
  authorities: [secrets.authority.certificate, ...(previous?.certificates ?? [])],
  user: usersOf(secrets).admin,
  password: secrets.adminPassword,
});

/** Servers that are only their files, and an operator's secrets directory. */
class Cluster {
  files = new Map();
  vault;
  hasOpenZnodes = false;
  unfinished;
  /** By address: the secret with which the broker's dynamic passwords are encrypted. */
  encoders = new Map();

  static plain(spec = specOf(HOSTS)) {
    const cluster = new Cluster();
    for (const node of spec.nodes) cluster.files.set(node.address, serverFacts(spec, node.address, node).files);
    return Object.assign(cluster, { running: spec, hasOpenZnodes: true });
  }

  static async secure() {
    const cluster = Object.assign(new Cluster(), { vault: VAULT });
    await cluster.deploy(secured());
    return cluster;
  }

  get nodes() {
    return [...this.files].map(([address, files]) => nodeOf(address, files));
  }

  async prepare(spec, goal = {}) {
    const facts = [...this.files].map(([address, files]) => {
      const unfinished = this.unfinished?.address === address ? this.unfinished : undefined;
      return [address, { files, setup: setupOf(spec, files), unfinished }];
    });
    const survey = {
      ...surveyOf(spec, { running: this.running, facts: Object.fromEntries(facts) }),
      hasOpenZnodes: this.hasOpenZnodes,
    };
    const vault = goal.rotateSecrets ? await rotatedVault(this.vault, NOW) : this.vault;
    const found = asFound({ spec, vault: vault ?? VAULT, access: undefined }, survey.servers);
    const use = found.spec.securing && { port: 9092, clients: [], unread: [] };
    const problems = [
      ...checkSecurity(found.spec, survey, vault && found.vault, NOW),
      ...checkSecurityStages(found, survey, goal, use),
      ...spec.nodes.flatMap((node, index) =>
        checkInstallation({ spec: found.spec, units: UNITS }, { node, facts: survey.servers[index].facts }),
      ),
    ].filter(({ severity }) => severity === "problem");
    return { survey, found, problems: problems.map(({ code }) => code) };
  }

  /** Stops after `restarts` services, and with `midway` before the last one has started. Returns the stages' titles. */
  async deploy(spec, goal = {}, { clients = [], restarts = Infinity, midway = false } = {}) {
    const { survey, found, problems } = await this.prepare(spec, goal);
    expect(problems).toEqual([]);
    const path = securityPath(found, goal);
    const stages = await securityStages(path, survey, NOW);
    const steps = planDeploy({ spec: found.spec, units: UNITS, release: RELEASE, stages }, survey);
    this.vault = found.vault;
    let stage = found;
    for (const step of steps) {
      if (step.kind === "begin") ({ stage } = step);
      if (step.kind === "protect") {
        expect(
          this.nodes.every(({ server, broker }) => server.size === 0 || broker.setsAcls) && stage.access !== undefined,
        ).toBe(true);
        this.hasOpenZnodes = false;
      }
      for (const { place, files, stop } of step.updates ?? [])
        for (const service of stop) {
          if (restarts-- === 0) return undefined;
          if (step.kind === "roll") this.#check(stage, clients);
          const written = files.filter(({ file }) => step.kind === "start" || file.service === service);
          const contents = written.map(({ file }) => [file.path, Buffer.from(file.content)]);
          this.files.set(place.address, new Map([...(this.files.get(place.address) ?? []), ...contents]));
          this.unfinished = midway && restarts === 0 ? { address: place.address, toRestart: [service] } : undefined;
          if (this.unfinished !== undefined) return undefined;
          if (step.kind === "roll") this.#check(stage, clients);
        }
    }
    this.running = spec;
    this.vault = asLeft(path.at(-1)).vault;
    this.#check(asLeft(path.at(-1)), clients);
    return steps.flatMap((step) => step.stage?.title ?? []);
  }

  /** Interrupts the deploy after each restart, and in the middle of each. Returns the number of runs. */
  async stumble(spec, goal, clients) {
    for (let runs = 1; runs < 100; runs++)
      if ((await this.deploy(spec, goal, { clients, restarts: 1, midway: runs % 2 === 1 })) !== undefined) return runs;
    throw new Error("the deploy does not end");
  }

  #check({ spec, access }, clients) {
    const { nodes } = this;
    expect(brokenLinks(nodes, clients)).toEqual([]);
    for (const { address, server, broker, member } of nodes) {
      const tls = access?.zookeeper.tls.credentials;
      const deployer = tls && { authorities: tls.trusted, certificate: tls.identity.chain[0] };
      if (server.size > 0) expect(broker.ports.get(tls ? "SASL_SSL" : "PLAINTEXT")).toBe(spec.ports.kafka);
      if (member) expect(member.takesClient(tls !== undefined) && (!tls || mutual(deployer, member))).toBe(true);
      if (this.encoders.get(address) !== undefined) expect(broker.encoders).toContain(this.encoders.get(address));
      this.encoders.set(address, broker.encoders[0]);
    }
  }
}

describe("turning security on", () => {
  test("keeps every link and the plaintext clients, and closes the port only when told", async () => {
    const cluster = Cluster.plain();
    expect(await cluster.deploy(secured(), {}, { clients: [PLAIN_CLIENT] })).toHaveLength(3);
    expect(cluster.hasOpenZnodes).toBe(false);
    const moved = adminOf(VAULT, 9093);
    expect(await cluster.deploy(secured(), {}, { clients: [PLAIN_CLIENT, moved], restarts: 0 })).toEqual([]);
    expect(await cluster.deploy(secured(), { closePlaintext: true }, { clients: [moved] })).toHaveLength(1);
    for (const { broker, member } of cluster.nodes)
      expect([
        serves(broker, PLAIN_CLIENT),
        broker.allows("ANONYMOUS"),
        member.takesClient(false),
        member.takesPeer(false),
      ]).not.toContain(true);
    for (const more of ["", "ports: { secure: 9093 }", "ports: { kafka: 9093 }"])
      expect(await cluster.deploy(secured(HOSTS, more), {}, { clients: [moved], restarts: 0 })).toEqual([]);
    expect((await cluster.prepare(secured(HOSTS, "ports: { secure: 9099 }"))).problems).toContain("port-change");
  });

  test("goes on from wherever it was interrupted, with files that the servers accept", async () => {
    const cluster = Cluster.plain();
    for (let done; done === undefined;) {
      done = await cluster.deploy(secured(), {}, { restarts: 6 });
      const [{ server, zoo }] = cluster.nodes;
      expect(() => readBrokerConfig(server, "")).not.toThrow();
      expect(readMemberConfig({ main: zoo, origin: "", myId: "1", dynamic: undefined }).warnings).toEqual([]);
    }
    const stumbling = Cluster.plain();
    expect(await stumbling.stumble(secured(), {}, [PLAIN_CLIENT])).toBeGreaterThan(18);
    await stumbling.deploy(secured(), { closePlaintext: true }, { restarts: 1 });
    await stumbling.stumble(secured(), {}, [adminOf(VAULT, 9093)]);
    expect(stumbling.nodes.map(({ broker }) => [...broker.ports].join())).toEqual(Array(3).fill("SASL_SSL,9093"));
  });

  test("gives a new node both listeners while the port is open", async () => {
    const cluster = Cluster.plain();
    await cluster.deploy(secured());
    await cluster.deploy(secured(`${HOSTS} 4=d`), {}, { clients: [PLAIN_CLIENT, adminOf(VAULT, 9093)] });
    expect(cluster.nodes).toHaveLength(4);
  });

  test("keeps the addresses that plaintext clients know", async () => {
    const settings = (name, port) =>
      `settings: { listeners: '${name}://0.0.0.0:9092', advertised.listeners: '${name}://far:${port}' }`;
    const cluster = Cluster.plain(specOf("1=a", settings("PLAINTEXT", 19092)));
    expect((await cluster.prepare(secured("1=a", settings("SASL_SSL", 19092)))).problems).toEqual(["security-change"]);
    await cluster.deploy(secured("1=a", settings("SASL_SSL", 19093)));
    expect(["listeners", "advertised.listeners"].map((key) => cluster.nodes[0].server.get(key).value)).toEqual([
      "PLAINTEXT://0.0.0.0:9092,SASL_SSL://0.0.0.0:9093",
      "PLAINTEXT://far:19092,SASL_SSL://far:19093",
    ]);
  });

  test.each([
    ["", "", { closePlaintext: true }, "not-listening"],
    ["", "ports: { metrics: 9093 }", {}, "port-in-use"],
    ["", "ports: { kafka: 9093 }", {}, "port-change"],
    ["settings: { authorizer.class.name: kafka.security.authorizer.AclAuthorizer }", "", {}, "security-change"],
  ])("from %j to %j with %j is refused", async (before, after, goal, code) => {
    expect((await Cluster.plain(specOf("1=a", before)).prepare(secured("1=a", after), goal)).problems).toEqual([code]);
  });
});

describe.each([
  ["at hand", (vault) => vault],
  ["lost", () => undefined],
])("replacing secrets that are %s", (_, kept) => {
  const old = adminOf(VAULT, 9092);

  async function expectOnlyNew(cluster, port) {
    const { secrets, previous } = cluster.vault;
    expect(previous).toBeUndefined();
    expect(await cluster.deploy(secured(), {}, { clients: [adminOf(cluster.vault, port)], restarts: 0 })).toEqual([]);
    const texts = [...cluster.files.values()].flatMap((files) => [...files.values()]).join();
    const { authority, ...passwords } = VAULT.secrets;
    for (const secret of [authority.certificate, ...Object.values(passwords)]) expect(texts).not.toContain(secret);
    expect(new Set(cluster.encoders.values())).toEqual(new Set([secrets.encoderSecret]));
  }

  test("keeps the old clients until it is told to finish, wherever it is interrupted", async () => {
    const cluster = await Cluster.secure();
    cluster.vault = kept(cluster.vault);
    await cluster.stumble(secured(), { rotateSecrets: true }, [old]);
    const fresh = adminOf(cluster.vault, 9092);
    expect(await cluster.deploy(secured(), {}, { clients: [old, fresh], restarts: 0 })).toEqual([]);
    await cluster.deploy(secured(), { finishRotation: true }, { clients: [fresh], restarts: 2 });
    await cluster.stumble(secured(), {}, [fresh]);
    await expectOnlyNew(cluster, 9092);
  });

  test("is one run if told so, also while the plaintext port is open", async () => {
    const cluster = Cluster.plain();
    await cluster.deploy(secured());
    cluster.vault = kept(cluster.vault);
    const goal = { rotateSecrets: true, finishRotation: true };
    expect(await cluster.deploy(secured(), goal, { clients: [PLAIN_CLIENT] })).toHaveLength(3);
    await expectOnlyNew(cluster, 9093);
  });
});

test.each(shortOrFull([9], [3, 9, 15]))(
  "secrets that are lost after %i restarts of their own rotation are replaced too",
  async (restarts) => {
    const cluster = await Cluster.secure();
    const goal = { rotateSecrets: true, finishRotation: true };
    await cluster.deploy(secured(), goal, { restarts });
    cluster.vault = undefined;
    expect((await cluster.prepare(secured())).problems).toEqual(["secrets-missing"]);
    await cluster.deploy(secured(), goal);
    expect(cluster.nodes.map(({ broker }) => broker.authorities.length)).toEqual([1, 1, 1]);
  },
);

test("a node that joins during a rotation serves the old clients, and needs the old authority's key", async () => {
  const [cluster, grown] = [await Cluster.secure(), secured(`${HOSTS} 4=d`)];
  cluster.vault = undefined;
  expect((await cluster.prepare(grown, { rotateSecrets: true })).problems).toEqual(["secrets-missing"]);
  cluster.vault = VAULT;
  await cluster.deploy(grown, { rotateSecrets: true }, { clients: [adminOf(VAULT, 9092)] });
  expect(identityIn(cluster.files.get("d").get(`${CONFIG}/security/kafka/node.pem`))).toBeDefined();
});

test("another cluster's secrets are not taken for old ones", async () => {
  const cluster = await Cluster.secure();
  cluster.vault = await newVault(NOW);
  expect((await cluster.prepare(secured(), { rotateSecrets: true })).problems).toEqual(["other-authority"]);
});

test("a member-only host is secured and gets new keys, also without the old authority's, and never a password", async () => {
  const hosts = "1=a*0 2=b 3=c";
  const cluster = Cluster.plain(specOf(hosts));
  await cluster.deploy(secured(hosts), {}, { clients: [PLAIN_CLIENT] });
  await cluster.deploy(secured(hosts), { closePlaintext: true });
  cluster.vault = undefined;
  await cluster.deploy(secured(hosts), { rotateSecrets: true, finishRotation: true });
  expect(cluster.nodes[0].member.authorities).toEqual(certificatesIn(cluster.vault.secrets.authority.certificate));
  expect([...cluster.files.get("a").keys()].filter((path) => !path.includes("zookeeper"))).toEqual([]);
});
