import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { readBrokerConfig } from "../../kafka/config/broker-config.ts";
import { parseJaasFile } from "../../lib/java/jaas.ts";
import { readMemberConfig } from "../../zookeeper/config/member-config.ts";
import type { Machine } from "./machine.ts";
import { withFilePaths } from "./named-files.ts";
import { translate, type ContainerPlan, type ServerPlan } from "./translate.ts";

interface Container extends Partial<Machine> {
  readonly files?: Readonly<Record<string, string>>;
  readonly mounts?: readonly string[];
}

type Values = Readonly<Record<string, string>>;

/** Also checks that the servers accept the result. */
function plan(environment: Values, { files = {}, mounts = [], ...machine }: Container = {}) {
  const result: ContainerPlan = translate({
    environment,
    hostName: "0123456789ab",
    name: "shop-kafka-1.shop_default",
    address: "172.18.0.2",
    isRoutedFromHost: false,
    hasHostNetwork: false,
    memoryBytes: undefined,
    mountPoints: new Set(mounts),
    exists: (path) => Object.hasOwn(files, path),
    read(path) {
      if (files[path] === undefined) throw new Error("no such file");
      return Buffer.from(files[path]);
    },
    run: (command) => `${command.replace("echo ", "")}\n`,
    ...machine,
  });
  const { broker, member } = result;
  if (broker !== undefined) readBrokerConfig(broker.properties, "broker");
  if (member !== undefined)
    readMemberConfig({ main: member.properties, origin: "member", myId: member.id?.toString(), dynamic: undefined });
  return { ...result, brokerKeys: valuesOf(broker), memberKeys: valuesOf(member), said: result.warnings.join("\n") };
}

function valuesOf(server: ServerPlan | undefined): Values | undefined {
  return server && Object.fromEntries([...server.properties].map(([key, { value }]) => [key, value]));
}

const KRAFT = {
  KAFKA_NODE_ID: "1",
  KAFKA_PROCESS_ROLES: "broker,controller",
  KAFKA_CONTROLLER_QUORUM_VOTERS: "1@localhost:9093",
  KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
  KAFKA_LISTENERS: "PLAINTEXT://:9092,CONTROLLER://:9093",
};
const SASL = {
  KAFKA_CFG_LISTENERS: "SASL_PLAINTEXT://:9092",
  KAFKA_CLIENT_USERS: "alice",
  KAFKA_CLIENT_PASSWORDS: 'a"b',
};

describe("ODRADEK_TLS_DIR", () => {
  const files = { "/tls/tls.key": "KEY", "/tls/tls.crt": "CERTIFICATE" };
  const secure = {
    ODRADEK_TLS_DIR: "/tls",
    ODRADEK_ADMIN_PASSWORD: "a".repeat(16),
    ODRADEK_BROKER_PASSWORD: "b".repeat(16),
    KAFKA_LISTENERS: "SASL_SSL://:9092",
  };

  test("secures the broker and its member", () => {
    const { brokerKeys, memberKeys, broker, said } = plan(secure, { files });
    expect(brokerKeys).toMatchObject({ "zookeeper.connect": "localhost:2181/odradek", "zookeeper.set.acl": "true" });
    expect(brokerKeys?.["listener.name.sasl_ssl.plain.sasl.jaas.config"]).toContain(`user_admin="${"a".repeat(16)}"`);
    expect([memberKeys?.["clientPort"], memberKeys?.["secureClientPort"]]).toEqual([undefined, "2181"]);
    expect([broker?.console, said]).toEqual([undefined, ""]);
  });

  test.for<[Values, string]>([
    [{ ODRADEK_ADMIN_PASSWORD: "" }, "ODRADEK_ADMIN_PASSWORD: expected 16 to 256"],
    [{ ODRADEK_BROKER_PASSWORD: `${"b".repeat(16)}\n` }, "ODRADEK_BROKER_PASSWORD: expected 16 to 256"],
    [{ ODRADEK_TLS_DIR: "/other" }, "ODRADEK_TLS_DIR: cannot read /other/tls.key"],
    [{ ODRADEK_TLS_DIR: "" }, "ODRADEK_ADMIN_PASSWORD: secures nothing without"],
    [{ KAFKA_LISTENERS: "" }, "ODRADEK_TLS_DIR: needs a SASL_SSL listener"],
  ])("refuses %j", ([changed, message]) => {
    expect(() => plan({ ...secure, ...changed }, { files })).toThrow(message);
  });
});

describe("roles", () => {
  const connect = { KAFKA_ZOOKEEPER_CONNECT: "zookeeper:2181" };
  const servers = { ODRADEK_SERVERS: "k-0.svc,k-1.svc,k-2.svc", ODRADEK_NODE_ID: "ordinal" };
  test.for<[string, Values, Container, string]>([
    ["no settings", {}, {}, "broker member"],
    [
      "the image's own variables",
      { KAFKA_HOME: "/opt/kafka", ODRADEK_REDIRECTS: "/r" },
      { mounts: ["/data"] },
      "member",
    ],
    ["zookeeper.connect", connect, {}, "broker"],
    ["a member's variable", { ZOOKEEPER_CLIENT_PORT: "2181", KAFKA_JMX_PORT: "1" }, {}, "member"],
    ["a service named zookeeper", {}, { name: "shop-zookeeper-1.shop_default" }, "member"],
    ["a project named zookeeper", {}, { name: "zookeeper-kafka-1.net" }, "broker member"],
    ["a member's volume", {}, { mounts: ["/data", "/datalog"] }, "member"],
    ["a shared env_file, in the broker", { ...connect, ZOO_TICK_TIME: "100" }, {}, "broker"],
    ["a shared env_file, in the member", { ...connect, ZOO_TICK_TIME: "100" }, { hostName: "zookeeper" }, "member"],
    ["a stated role", { ODRADEK_ROLES: "member" }, {}, "member"],
    ["a listed pod", servers, { hostName: "k-2" }, "broker member"],
    ["a further pod", servers, { hostName: "k-3" }, "broker"],
    ["a KRaft controller", { ...KRAFT, KAFKA_PROCESS_ROLES: "controller" }, {}, "member"],
  ])("%s", ([, environment, container, roles]) => {
    const { broker, member } = plan(environment, container);
    expect([broker && "broker", member && "member"].filter(Boolean).join(" ")).toBe(roles);
  });

  test("a node finds itself among the servers, and replicates three times", () => {
    const { brokerKeys, memberKeys, member } = plan({ ODRADEK_SERVERS: "a,kafka,c" });
    expect(member?.id).toBe(2);
    expect(memberKeys).toMatchObject({ "server.3": "c:2888:3888" });
    expect(brokerKeys).toMatchObject({
      "broker.id": "2",
      "zookeeper.connect": "a:2181,kafka:2181,c:2181/odradek",
      "advertised.listeners": "PLAINTEXT://kafka:9092,ODRADEK_HOST://172.18.0.2:9092",
      "default.replication.factor": "3",
    });
  });

  test("replication follows the stated number of brokers", () => {
    expect(plan({ ODRADEK_SERVERS: "kafka", ODRADEK_BROKERS: "3" }).brokerKeys).toMatchObject({
      "default.replication.factor": "3",
      "offsets.topic.replication.factor": "3",
    });
  });

  test.for([
    ["ZOO_SERVERS", "server.1=a:2888:3888;2181 server.2=b:2888:3888;2181", "server.2", "b:2888:3888;2181"],
    ["ZOO_SERVERS", "a:2888:3888::1,b:2888:3888::7", "server.7", "b:2888:3888"],
    ["ZOOKEEPER_SERVERS", "a:2888:3888;b:2888:3888", "server.2", "b:2888:3888"],
  ] as const)("reads %s=%s", ([name, value, key, line]) => {
    expect(plan({ [name]: value, ZOO_MY_ID: "1" }).memberKeys?.[key]).toBe(line);
  });
});

describe("listeners", () => {
  test.for<[Values, Container, string]>([
    [{}, {}, "localhost:9092"],
    [{}, { isRoutedFromHost: true }, "172.18.0.2:9092"],
    [{ ODRADEK_HOST_PORT: "19092" }, { isRoutedFromHost: true }, "localhost:19092"],
    [{ ODRADEK_HOST_NAME: "build-7" }, {}, "build-7:9092"],
  ])("with %o and %o the host is directed to %s", ([environment, container, address]) => {
    const { brokerKeys, broker } = plan(environment, container);
    expect(brokerKeys?.["advertised.listeners"]).toBe(
      `PLAINTEXT://shop-kafka-1.shop_default:9092,ODRADEK_HOST://${address}`,
    );
    expect(broker?.sharedListener).toBe("PLAINTEXT");
  });

  test("keeps stated addresses, and listens on their ports", () => {
    const { brokerKeys, broker } = plan({ KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://[::2]:9095" });
    expect(brokerKeys).toMatchObject({
      listeners: "PLAINTEXT://:9095",
      "advertised.listeners": "PLAINTEXT://[::2]:9095",
    });
    expect(broker?.sharedListener).toBeUndefined();
  });

  test("a file for Bitnami's image listens on 9092, with one replica", () => {
    const { brokerKeys } = plan({
      KAFKA_CFG_ZOOKEEPER_CONNECT: "zookeeper:2181",
      KAFKA_CFG_ADVERTISED_LISTENERS: "PLAINTEXT://localhost:29092",
    });
    expect(brokerKeys?.["listeners"]).toMatch(/^PLAINTEXT:\/\/:9092,/);
    expect(brokerKeys?.["offsets.topic.replication.factor"]).toBe("1");
  });

  test("a broker reaches itself although it advertises a port of the host", () => {
    const { brokerKeys } = plan({ ...KRAFT, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://localhost:19092" });
    expect(brokerKeys?.["inter.broker.listener.name"]).toBe("ODRADEK_SELF");
  });

  test.for<[Values, string]>([
    [{ ALLOW_PLAINTEXT_LISTENER: "yes", KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://kafka:9092" }, "1"],
    [{ KAFKA_ADVERTISED_HOST_NAME: "kafka" }, "1"],
    [{}, "1"],
    [{ KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://kafka:9092" }, "1"],
    [{ KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://kafka:9092", KAFKA_LISTENERS: "" }, "3"],
  ])("with %o and cp-kafka's volume, offsets have at least %s replicas", ([environment, replicas]) => {
    const common = { KAFKA_ZOOKEEPER_CONNECT: "zookeeper:2181", KAFKA_LISTENERS: "PLAINTEXT://:9092" };
    const { brokerKeys } = plan({ ...common, ...environment }, { mounts: ["/var/lib/kafka/data"] });
    expect(brokerKeys?.["offsets.topic.replication.factor"]).toBe(replicas);
  });

  test.for<[Values, (string | undefined)[]]>([
    [{}, ["3", "3"]],
    [{ KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: "1" }, ["3", undefined]],
    [{ KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: "1" }, [undefined, undefined]],
    [{ ODRADEK_BROKERS: "1" }, [undefined, undefined]],
  ])("with %o and cp-kafka's volume, the internal topics prefer %o replicas", ([environment, replicas]) => {
    const { brokerKeys } = plan(
      { KAFKA_ZOOKEEPER_CONNECT: "zk:2181", ...environment },
      { mounts: ["/var/lib/kafka/data"] },
    );
    expect(
      ["offsets.topic", "transaction.state.log"].map((topic) => brokerKeys?.[`odradek.${topic}.preferred.replicas`]),
    ).toEqual(replicas);
  });

  test.for<[Values, number | undefined]>([
    [KRAFT, undefined],
    [{ ...KRAFT, ODRADEK_CONSOLE: "true" }, 8080],
    [{ ...KRAFT, ODRADEK_CONSOLE_PORT: "8090" }, 8090],
    [{}, 8080],
  ])("on the host's network, %o has the console at %s", ([environment, port]) => {
    expect(plan(environment, { hasHostNetwork: true }).broker?.console?.port).toBe(port);
  });

  test("keeps the controller's port, unless the member needs it", () => {
    expect(plan(KRAFT).controllerAddresses).toEqual([{ host: "0.0.0.0", port: 9093 }]);
    expect(plan({ ...KRAFT, KAFKA_LISTENERS: "PLAINTEXT://:9092,CONTROLLER://:2181" }).controllerAddresses).toEqual([]);
  });

  test("KRaft's nodes on one host's network get ports of their own", () => {
    const voters = { KAFKA_NODE_ID: "2", KAFKA_CONTROLLER_QUORUM_VOTERS: "1@localhost:9093,2@localhost:9095" };
    const { member, memberKeys, brokerKeys } = plan({ ...KRAFT, ...voters }, { hasHostNetwork: true });
    expect([member?.id, memberKeys?.["server.2"]]).toEqual([2, "localhost:2889:3889;localhost:2182"]);
    expect(brokerKeys?.["zookeeper.connect"]).toBe("localhost:2181,localhost:2182/odradek");
  });

  test("takes a host name from a command", () => {
    const { brokerKeys } = plan({ HOSTNAME_COMMAND: "echo $&", KAFKA_BROKER_RACK: "_{HOSTNAME_COMMAND}" });
    expect(brokerKeys?.["broker.rack"]).toBe("$&");
  });
});

describe("variables", () => {
  test("KAFKA_CFG_ wins over KAFKA_, and that over a mounted file", () => {
    const files = {
      "/mnt/shared/config/server.properties": "\ufeffnum.partitions=2\r\nbroker.rack=a\r\nlog.roll.ms=5\r\n",
    };
    const environment = { KAFKA_NUM_PARTITIONS: "3", KAFKA_CFG_NUM_PARTITIONS: "4", KAFKA_BROKER_RACK: "b" };
    expect(plan(environment, { files }).brokerKeys).toMatchObject({
      "num.partitions": "4",
      "broker.rack": "b",
      "log.roll.ms": "5",
    });
  });

  test.for([
    ["SASL_SSL_SCRAM___SHA___256_SASL_JAAS_CONFIG", "sasl_ssl.scram-sha-256.sasl.jaas.config"],
    ["SASL__SSL_SCRAM-SHA-512_SASL_JAAS_CONFIG", "sasl_ssl.scram-sha-512.sasl.jaas.config"],
    ["SSL_SSL_KEY_PASSWORD", "ssl.ssl.key.password"],
    ["MY_HOST_SSL_KEY_PASSWORD", "my_host.ssl.key.password"],
  ])("KAFKA_LISTENER_NAME_%s sets %s", ([name, key]) => {
    expect(plan({ [`KAFKA_LISTENER_NAME_${name}`]: "M required;" }).brokerKeys).toHaveProperty([
      `listener.name.${key}`,
    ]);
  });

  test("names what it sets aside, and ignores the variables of linked services", () => {
    const linked = {
      KAFKA_PORT: "tcp://10.0.0.1:9092",
      KAFKA_SERVICE_HOST: "10.0.0.1",
      ZOOKEEPER_PORT_2181_TCP_PORT: "1",
    };
    expect(plan(linked)).toMatchObject({ said: "", brokerKeys: plan({}).brokerKeys });
    const { said } = plan({ ...KRAFT, KAFKA_NUM_PARTITION: "3", KAFKA_HEAP_OPTS: "-Xmx1g", KAFKA_TLS_TYPE: "JKS" });
    for (const part of [
      "KAFKA_PROCESS_ROLES",
      "did you mean KAFKA_NUM_PARTITIONS?",
      "KAFKA_HEAP_OPTS",
      "KAFKA_TLS_TYPE",
    ])
      expect(said).toContain(part);
  });

  test.for<Values>([
    { ...SASL, KAFKA_SECURITY_PROTOCOL: "SASL_PLAINTEXT" },
    { ...KRAFT, KAFKA_LISTENERS_SECURITY_PROTOCOL_MAP: "CONTROLLER:PLAINTEXT, PLAINTEXT:PLAINTEXT" },
  ])("sets aside the stray protocol in %o", (environment) => {
    expect(plan(environment).said).toMatch(/SECURITY_PROTOCOL\w*: unknown variable/);
  });

  test("a default does not replace a member's JVM option", () => {
    const { memberKeys } = plan({ ZOO_MY_ID: "1", JVMFLAGS: "-Dzookeeper.4lw.commands.whitelist=*" });
    expect(memberKeys?.["4lw.commands.whitelist"]).toBe("*");
  });

  test("reads topics, and sizes buffers by the memory limit", () => {
    const { broker, brokerKeys } = plan({ KAFKA_CREATE_TOPICS: "a, b:3:1:compact" }, { memoryBytes: 2 ** 28 });
    expect(broker?.topics).toEqual([
      { name: "a", configs: new Map() },
      { name: "b", partitions: 3, replicationFactor: 1, configs: new Map([["cleanup.policy", "compact"]]) },
    ]);
    expect(brokerKeys?.["queued.max.request.bytes"]).toBe(String(2 ** 26));
  });

  test.for<[Values, string]>([
    [{ KAFKA_SSL_CLIENT_AUHT: "required" }, "KAFKA_SSL_CLIENT_AUHT: unknown security setting"],
    [{ KAFKA_SECURITY_PROTOCOL: "SSL" }, "KAFKA_SECURITY_PROTOCOL: unknown security setting"],
    [{ ...SASL, KAFKA_SECURITY_PROTOCOL: "SASL_SSL" }, "unknown security setting"],
    [{ ...SASL, KAFKA_INTER_BROKER_SECURITY_PROTOCOL: "SASL_PLAINTEXT" }, "unknown security setting"],
    [{ KAFKA_LISTENERS_SECURITY_PROTOCOL_MAP: "A:PLAINTEXT,PLAINTEXT:SSL" }, "unknown security setting"],
    [{ ZOO_ENABLE_KERBEROS: "yes" }, "ZOO_ENABLE_KERBEROS: unknown security setting"],
    [{ KAFKA_SSL_KEY_PASSWORD_FILE: "/missing" }, "KAFKA_SSL_KEY_PASSWORD_FILE: cannot read /missing"],
    [{ KAFKA_SSL_KEY_PASSWORD_FILE: "/empty" }, "/empty is empty"],
    [{ KAFKA_BROKER_RACK: "a", KAFKA_BROKER_RACK_FILE: "/empty" }, "KAFKA_BROKER_RACK is set too"],
    [{ ALLOW_PLAINTEXT_LISTENER: "no" }, "forbids the plaintext listener"],
    [{ ALLOW_ANONYMOUS_LOGIN: "no" }, "forbids anonymous clients"],
    [{ ZOO_ENABLE_AUTH: "maybe" }, "ZOO_ENABLE_AUTH: expected true or false"],
    [{ ZOO_ENABLE_AUTH: "yes" }, "requires ZOO_SERVER_USERS"],
    [{ KAFKA_ZOOKEEPER_PROTOCOL: "SASL" }, "requires KAFKA_ZOOKEEPER_USER"],
    [{ ...SASL, KAFKA_CLIENT_PASSWORDS: "" }, "expected one password for each"],
    [{ ...SASL, ODRADEK_REGISTRY: "true" }, "make that SASL_SSL"],
    [{ ODRADEK_SERVERS: "a,b,c" }, "is not listed: set ODRADEK_NODE_ID"],
    [{ ODRADEK_SERVERS: "a:9092" }, "expected host names without ports"],
    [{ ODRADEK_HOST_PORT: "70000" }, "expected a port"],
    [{ KAFKA_CREATE_TOPICS: "a:0" }, "KAFKA_CREATE_TOPICS: expected name"],
  ])("refuses %o", ([environment, message]) => {
    expect(() => plan(environment, { files: { "/empty": "\n" } })).toThrow(message);
  });
});

describe("security", () => {
  test("a secured broker opens no other way in", () => {
    const { broker, brokerKeys, memberKeys } = plan({
      ...KRAFT,
      KAFKA_CONTROLLER_QUORUM_VOTERS: "1@kafka:9093",
      ...SASL,
    });
    expect(brokerKeys?.["listeners"]).toBe("SASL_PLAINTEXT://:9092");
    expect(memberKeys?.["clientPortAddress"]).toBe("127.0.0.1");
    expect(broker?.console).toBeUndefined();
    expect(broker?.scramUsers).toEqual([{ name: "alice", password: 'a"b' }]);
    expect(brokerKeys?.["listener.name.sasl_plaintext.plain.sasl.jaas.config"]).toContain(
      String.raw`user_alice="a\"b";`,
    );
  });

  test.for<Values>([{ ALLOW_ANONYMOUS_LOGIN: "yes" }, { ZOOKEEPER_TICK_TIME: "2000" }])("nor does %o", (extra) => {
    const { memberKeys, said } = plan({ ...KRAFT, ...SASL, ...extra });
    expect(memberKeys?.["clientPortAddress"]).toBe("127.0.0.1");
    expect(said).not.toContain("accept anyone");
    expect(plan({ ...SASL, ...extra, ODRADEK_SERVERS: "kafka" }).said).toContain("accept anyone");
  });

  test("a secured KRaft cluster runs only if its controllers were as open as the members are", () => {
    const cluster = { ...KRAFT, ...SASL, KAFKA_CONTROLLER_QUORUM_VOTERS: "1@a:1,2@b:1,3@c:1" };
    expect(plan(cluster).said).toContain("accept anyone");
    expect(() => plan(cluster, { hasHostNetwork: true })).toThrow("a secured KRaft cluster");
    for (const protocol of ["SSL", "SASL_PLAINTEXT"])
      expect(() => plan({ ...cluster, KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: `CONTROLLER:${protocol}` })).toThrow(
        "a secured KRaft cluster",
      );
  });

  test("takes the users that kafka-storage.sh was given", () => {
    const usersOf = (text: string) =>
      plan(KRAFT, { files: { "/etc/kafka/odradek-scram-users": text } }).broker?.scramUsers;
    expect(
      usersOf('SCRAM-SHA-256=[name=a,password=x=]\nSCRAM-SHA-512=[password="y",iterations=8192,name="b"]\n'),
    ).toEqual([
      { name: "a", password: "x=" },
      { name: "b", password: "y" },
    ]);
    expect(() => usersOf("SCRAM-SHA-256=[name=a,salt=s,saltedpassword=x]")).toThrow("--add-scram: expected");
  });

  test("finds the files that the servers will read", () => {
    const given = plan({
      KAFKA_SSL_KEYSTORE_LOCATION: "/secrets/my store.jks",
      KAFKA_SSL_KEY_PASSWORD: "/no/file",
      KAFKA_OPTS: "-Djava.security.auth.login.config=/jaas -Da=/b",
    });
    const { broker, environment } = withFilePaths(given, (path) => `/copy${path}`);
    expect(valuesOf(broker)).toEqual({ ...given.brokerKeys, "ssl.keystore.location": "/copy/secrets/my store.jks" });
    expect(environment["KAFKA_OPTS"]).toBe("-Djava.security.auth.login.config=/copy/jaas -Da=/b");
  });

  test("warns of a member that is opened on request, and not of one that asks for a login", () => {
    expect(plan({ ...SASL, ZOOKEEPER_CLIENT_PORT_ADDRESS: "0.0.0.0" }).said).toContain("accept anyone");
    const users = { ZOO_ENABLE_AUTH: "yes", ZOO_SERVER_USERS: "a", ZOO_SERVER_PASSWORDS: "b" };
    expect(plan({ ...SASL, ...users, ODRADEK_SERVERS: "kafka" }).said).toBe("");
  });

  test("applies the overrides in KAFKA_EXTRA_FLAGS", () => {
    const name = "kafka.security.authorizer.AclAuthorizer";
    const flags = `--override authorizer.class.name=${name}  --override=num.partitions=3`;
    expect(plan({ KAFKA_EXTRA_FLAGS: flags, KAFKA_CFG_NUM_PARTITIONS: "2" }).brokerKeys).toMatchObject({
      "authorizer.class.name": name,
      "num.partitions": "3",
    });
    expect(() => plan({ KAFKA_EXTRA_FLAGS: "--overide a=b" })).toThrow("expected --override key=value");
  });

  test("a broker does not log in to a member without logins", () => {
    const jaas = { KAFKA_OPTS: "-Djava.security.auth.login.config=/jaas" };
    const optionsOf = (environment: Values) => plan(environment).environment["ODRADEK_JAVA_OPTIONS"] ?? "";
    for (const extra of [{}, { ZOO_TICK_TIME: "2000" }] as Values[])
      expect(optionsOf({ ...KRAFT, ...jaas, ...extra })).toContain("-Dzookeeper.sasl.client=false");
    expect(optionsOf({ KAFKA_ZOOKEEPER_CONNECT: "zookeeper:2181", ...jaas })).toBe("");
  });

  test("a member takes its users from files, and requires a login", () => {
    const environment = { ZOO_ENABLE_AUTH: "yes", ZOO_SERVER_USERS: "a,b", ZOO_SERVER_PASSWORDS_FILE: "/secret" };
    const { member, memberKeys } = plan(environment, { files: { "/secret": "x,y\r\n" } });
    const [module] = parseJaasFile(member?.jaas?.text ?? "", "jaas").get("Server") ?? [];
    expect(module?.options).toEqual(new Map(Object.entries({ user_a: "x", user_b: "y" })));
    expect(memberKeys?.["sessionRequireClientSASLAuth"]).toBe("true");
  });
});

describe("data", () => {
  const connect = { KAFKA_ZOOKEEPER_CONNECT: "zookeeper:2181" };
  test.for<[Values, string[], string[]]>([
    [{}, [], ["/var/lib/odradek/kafka", "/var/lib/odradek/zookeeper"]],
    [KRAFT, ["/var/lib/kafka/data"], ["/var/lib/kafka/data/kafka", "/var/lib/kafka/data/zookeeper"]],
    [{ KAFKA_LOG_DIRS: "/data,/more" }, ["/data"], ["/data/kafka", "/more", "/data/zookeeper"]],
    [connect, ["/bitnami"], ["/bitnami/kafka/data"]],
    [{ ...connect, KAFKA_LOG_DIR: "/logs" }, [], ["/logs"]],
    [{ ZOO_MY_ID: "1" }, ["/data", "/datalog"], ["/data", "/datalog"]],
    [{}, ["/data"], ["/data"]],
  ])("with %o and volumes at %o is in %o", ([environment, mounts, directories]) => {
    expect(plan(environment, { mounts }).dataDirectories).toEqual(directories);
  });

  test.for<[Values, string[], string, string[]]>([
    [{ ...KRAFT, ZOO_TICK_TIME: "2000" }, ["/bitnami"], "/bitnami/kafka/data", []],
    [{ KAFKA_LOG_DIRS: "/d0,/d1" }, [], "/d1", ["/d0"]],
    [{ KAFKA_LOG_DIRS: "/var/lib/odradek/kafka" }, [], "/var/lib/odradek", []],
  ])("with %o and volumes at %o stays in %s", ([environment, mounts, home, before]) => {
    const files = { [`${home}/kafka/meta.properties`]: "version=0", [`${home}/zookeeper/version-2`]: "" };
    expect(plan(environment, { mounts, files }).dataDirectories).toEqual([
      ...before,
      `${home}/kafka`,
      `${home}/zookeeper`,
    ]);
  });

  test.for<[string | undefined, string, boolean]>([
    [undefined, "kafka,b,c", false],
    [undefined, "kafka,b", true],
    ["\n", "kafka,b,c", false],
    ["1,2\n", "kafka,b,c", true],
    ["1,2\n", "kafka,b,c,d,e", false],
    ["1,2,3\n", "kafka,b,c,d,e", true],
  ])("a member whose voters were %o joins %s: %s", ([voters, servers, joins]) => {
    const directory = "/var/lib/odradek/zookeeper";
    const files = { [`${directory}/version-2`]: "", ...(voters && { [`${directory}/odradek-voters`]: voters }) };
    const start = () => plan({ ODRADEK_SERVERS: servers }, { files });
    if (joins) expect(start().member?.voters).toHaveLength(servers.split(",").length);
    else expect(start).toThrow("are a majority, and would replace the data");
  });

  test("refuses data from KRaft mode, and a broker's data without its ZooKeeper", () => {
    const volume = (version: number): Container => ({
      mounts: ["/bitnami/kafka"],
      files: { "/bitnami/kafka/data/meta.properties": `version=${version}\n` },
    });
    expect(() => plan(KRAFT, volume(1))).toThrow("Kafka wrote in KRaft mode");
    expect(() => plan(connect, volume(1))).toThrow("Kafka wrote in KRaft mode");
    expect(() => plan(KRAFT, volume(0))).toThrow("used a separate ZooKeeper");
    expect(plan(connect, volume(0)).dataDirectories).toEqual(["/bitnami/kafka/data"]);
  });
});

test("a member that stands in for a ZooKeeper image has the AdminServer on loopback, unless that could do harm", () => {
  const member = { ZOO_SERVER_ID: "1" };
  const admin = (environment: Values, container?: Container) =>
    Object.entries(plan(environment, container).memberKeys ?? {}).filter(([key]) => key.startsWith("admin."));
  expect(Object.fromEntries(admin(member))).toEqual({
    "admin.enableServer": "true",
    "admin.serverAddress": "127.0.0.1",
  });
  expect(admin({ ...member, ZOO_ADMINSERVER_ENABLED: "false" })).toEqual([["admin.enableServer", "false"]]);
  expect(admin(member, { hasHostNetwork: true })).toEqual([]);
  for (const environment of [{}, { ODRADEK_ROLES: "member" }, { ...member, ZOO_PORT: "8080" }])
    expect(admin(environment)).toEqual([]);
});

describe("a container that lists several voters", () => {
  const voters = { KAFKA_CONTROLLER_QUORUM_VOTERS: "1@a:9093,2@b:9093,3@c:9093" };
  test.for<Values>([
    voters,
    { ...voters, ODRADEK_ROLES: "broker,member" },
    { KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: "a:9093,b:9093" },
    { ...KRAFT, KAFKA_INITIAL_CONTROLLERS: "1@a:9093:x,2@b:9093:y" },
  ])("runs alone with %o only if its volume already has", (environment) => {
    expect(() => plan(environment)).toThrow("lists several voters");
    const onVolume = (names: Values) => {
      const files = Object.entries(names).map(([name, text]) => [`/var/lib/odradek/zookeeper/${name}`, text]);
      return plan(environment, { files: Object.fromEntries(files) });
    };
    const data = { "version-2": "" };
    for (const alone of [data, { ...data, "odradek-voters": "\n" }, { ...data, "odradek-voters": "1\n" }])
      expect(onVolume(alone).said).toContain("holds a cluster of its own");
    for (const other of [
      { ...data, "odradek-voters": "1,2,3\n" },
      { ...data, "version-2/currentEpoch": "1" },
      { "odradek-voters": "\n" },
    ])
      expect(() => onVolume(other)).toThrow("lists several voters");
  });

  test.for<Values>([KRAFT, { KAFKA_ZOOKEEPER_CONNECT: "b:2181" }, { ODRADEK_SERVERS: "kafka,b,c" }])(
    "joins the others with %o",
    (environment) => {
      expect(plan({ ...environment, ...voters }).brokerKeys?.["zookeeper.connect"]).toContain("b:2181");
    },
  );
});

test("a stop waits for as long as was chosen", () => {
  expect(plan({ ODRADEK_STOP_WAIT_SECONDS: "20" }).broker?.stopWaitMs).toBe(20_000);
  expect(plan({ ODRADEK_STOP_WAIT_SECONDS: "43200" }).broker?.stopWaitMs).toBe(43_200_000);
});

test("no variable that one of our programs reads is called unknown", () => {
  const names = ["src", "bin", "container/bin"]
    .flatMap((directory) =>
      readdirSync(join(import.meta.dirname, "../../..", directory), { recursive: true, withFileTypes: true }),
    )
    .filter((file) => file.isFile() && !file.name.endsWith(".test.ts"))
    .flatMap((file) => readFileSync(join(file.parentPath, file.name), "utf8").match(/\bODRADEK_[A-Z_]*[A-Z]\b/g) ?? []);
  const unknown = [...new Set(names)].filter((name) => {
    try {
      return plan({ [name]: "1" }).said.includes("unknown");
    } catch (error) {
      return String(error).includes("unknown");
    }
  });
  expect(names).toContain("ODRADEK_MEMORY");
  // Two prefixes and a listener, which are no variables.
  expect(unknown.filter((name) => !/^ODRADEK_(DETAILED|HOST|SELF)$/.test(name))).toEqual([]);
});
