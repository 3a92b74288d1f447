import { describe, expect, test } from "vitest";
import { ConfigError } from "../../lib/config/read.ts";
import { parseProperties } from "../../lib/java/properties.ts";
import { formatEnsemble, isQuorum, parseMember, readEnsemble } from "./ensemble.ts";
import { readMemberConfig, type MemberReading } from "./member-config.ts";

/** The ZooKeeper config from the cluster guide, with the guide's addresses. */
const guide = `# the directory where the snapshot is stored.
dataDir=/opt/kafka/zookeeper
dataLogDir=/opt/kafka/log/zookeeper
# the port at which the clients will connect
clientPort=2181
# disable the per-ip limit on the number of connections since this is a non-production config
maxClientCnxns=0
# Disable the adminserver by default to avoid port conflicts.
admin.enableServer=false
# admin.serverPort=8080
tickTime=2000
initLimit=10
syncLimit=5

server.1=172.31.57.62:2888:3888
server.2=172.31.57.63:2888:3888
server.3=172.31.57.64:2888:3888
`;

function read(text: string, myId?: string, dynamic?: string): MemberReading {
  return readMemberConfig({
    main: parseProperties(text, "zoo.cfg"),
    origin: "zoo.cfg",
    myId,
    dynamic:
      dynamic === undefined
        ? undefined
        : { lines: parseProperties(dynamic, "zoo.cfg.dynamic"), version: 0x1_0000_0000 },
  });
}

function problems(text: string, myId?: string, dynamic?: string): string[] {
  try {
    read(text, myId, dynamic);
    return [];
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return error.problems.map((problem) => problem.message);
  }
}

describe("the guide's zookeeper.properties", () => {
  test("loads unmodified, with every key honoured and no warning", () => {
    const { config, warnings } = read(guide, "2\n");
    expect(warnings).toEqual([]);
    expect(config).toMatchObject({
      mode: "quorum",
      myId: 2,
      role: "participant",
      self: { id: 2, host: "172.31.57.63", quorumPort: 2888, electionPort: 3888 },
      dataDir: "/opt/kafka/zookeeper",
      dataLogDir: "/opt/kafka/log/zookeeper",
      clientAddress: { host: "0.0.0.0", port: 2181 },
      maxClientCnxns: 0,
      adminEnableServer: false,
      tickTime: 2000,
      initLimit: 10,
      syncLimit: 5,
      minSessionTimeout: 4000,
      maxSessionTimeout: 40_000,
    });
    expect(formatEnsemble(config.ensemble)).toBe(
      "server.1=172.31.57.62:2888:3888:participant\nserver.2=172.31.57.63:2888:3888:participant\n" +
        "server.3=172.31.57.64:2888:3888:participant\nversion=0",
    );
  });

  test("needs a myid that names one of its members", () => {
    expect(problems(guide)).toEqual([
      "zoo.cfg:2: dataDir=/opt/kafka/zookeeper: /opt/kafka/zookeeper/myid is missing: " +
        "it must contain this member's id, the N of its server.N line",
    ]);
    expect(problems(guide, "4")).toEqual([
      "zoo.cfg:2: dataDir=/opt/kafka/zookeeper: /opt/kafka/zookeeper/myid contains 4, but there is no server.4: " +
        "the configured ids are 1, 2, 3",
    ]);
    expect(problems(guide, "one")[0]).toContain('/opt/kafka/zookeeper/myid contains "one", expected this member\'s id');
  });
});

describe("standalone and quorum mode", () => {
  test("zero or one server line means standalone mode, which needs no myid", () => {
    expect(read("dataDir=/d\nclientPort=1").config).toMatchObject({
      mode: "standalone",
      myId: undefined,
      self: undefined,
      role: "participant",
      dataLogDir: "/d",
    });
    const single = read("dataDir=/d\nserver.1=a:1:2");
    expect(single.config.mode).toBe("standalone");
    expect(single.warnings).toEqual([
      "zoo.cfg: only one server line: this member runs in standalone mode (see standaloneEnabled)",
    ]);
  });

  test("a standalone member can take its client port from its server line", () => {
    expect(read("dataDir=/d\nserver.1=localhost:2888:3888;2181", "1").config).toMatchObject({
      mode: "standalone",
      self: undefined,
      clientAddress: { port: 2181 },
    });
  });

  test("standaloneEnabled=false makes an ensemble of one", () => {
    const text = "dataDir=/d\nstandaloneEnabled=False\ninitLimit=1\nsyncLimit=1\n";
    expect(read(`${text}server.1=a:1:2`, "1").config).toMatchObject({ mode: "quorum", myId: 1, self: { id: 1 } });
    expect(problems(text, "1")).toContain(
      "zoo.cfg:2: standaloneEnabled=False: requires at least one server line for a participant",
    );
  });

  test("observers need participants to follow", () => {
    expect(problems("dataDir=/d\nserver.1=a:1:2:observer")[0]).toBe(
      "zoo.cfg: observers require an ensemble, but there is no participant",
    );
    expect(problems("dataDir=/d\nserver.1=a:1:2:observer\nserver.2=b:1:2")[0]).toContain(
      "a single participant runs standalone",
    );
  });

  test("an ensemble requires initLimit and syncLimit, and warns about an even number of voters", () => {
    const two = "dataDir=/d\nserver.1=a:1:2\nserver.2=b:1:2\n";
    expect(problems(two, "1")).toEqual([
      "zoo.cfg: initLimit: must be set for an ensemble, for example to 10",
      "zoo.cfg: syncLimit: must be set for an ensemble, for example to 5",
    ]);
    const limits = "initLimit=1\nsyncLimit=1\n";
    expect(read(two + limits, "1").warnings).toEqual([
      "zoo.cfg: 2 voting members cannot tolerate a failure: at least 3 are needed",
    ]);
    expect(read(`${two + limits}server.3=c:1:2\nserver.4=d:1:2`, "1").warnings).toEqual([
      "zoo.cfg: 4 voting members tolerate no more failures than 3",
    ]);
  });

  test("the server line decides the role", () => {
    const { config, warnings } = read(
      "dataDir=/d\npeerType=observer\ninitLimit=1\nsyncLimit=1\nserver.1=a:1:2\nserver.2=b:1:2:OBSERVER\nserver.3=c:1:2\nserver.4=e:1:2",
      "1",
    );
    expect(config.role).toBe("participant");
    expect(warnings).toEqual([
      "zoo.cfg:2: peerType=observer: ignored: the server line sets this member's role to participant",
    ]);
  });
});

describe("server lines", () => {
  test.each([
    ["h:1:2", { host: "h", quorumPort: 1, electionPort: 2, role: "participant", clientAddress: undefined }],
    ["h:1:2:Observer", { role: "observer" }],
    ["h:1:2;2181", { clientAddress: { host: "0.0.0.0", port: 2181 } }],
    ["h:1:2:participant;c:2181", { clientAddress: { host: "c", port: 2181 } }],
    ["[::1]:1:2;[::2]:2181", { host: "::1", clientAddress: { host: "::2", port: 2181 } }],
  ])("parses %s", (text, expected) => {
    expect(parseMember(7, text)).toMatchObject({ id: 7, ...expected });
  });

  test.each([
    ["h:1", "expected host:port:port"],
    ["h:1:2:leader", "invalid role leader"],
    ["h:1:1", "must differ"],
    ["h:1:70000", "at most 65535"],
    ["::1:1:2", "expected host:port:port"],
    ["h:1:2;x", "expected host:port:port"],
  ])("rejects %s", (text, message) => {
    expect(parseMember(7, text)).toContain(message);
    expect(problems(`dataDir=/d\nserver.7=${text}`)[0]).toContain(`zoo.cfg:2: server.7=${text}: `);
  });

  test("the formatted ensemble round-trips, including groups and weights", () => {
    const text =
      "server.1=a:1:2:participant;0.0.0.0:2181\nserver.2=[::1]:1:2:observer\nserver.3=c:1:2:participant\n" +
      "group.1=1\ngroup.2=3\nweight.1=1\nweight.3=4\nversion=100000002";
    const { ensemble, problems: found } = readEnsemble(parseProperties(text, "f"));
    expect(found).toEqual([]);
    expect(formatEnsemble(ensemble)).toBe(text);
  });

  test("with groups, every voter must be in exactly one", () => {
    const text =
      "dataDir=/d\ninitLimit=1\nsyncLimit=1\nserver.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\ngroup.1=1:2\ngroup.2=2\nweight.x=1";
    expect(problems(text, "1")).toEqual([
      "zoo.cfg:9: weight.x=1: expected a whole number after weight.",
      "zoo.cfg:6: server.3=c:1:2: is not in any group; when groups or weights are configured, every voter must be in a group",
      "zoo.cfg:7: group.1=1:2: 2 is in more than one group",
      "zoo.cfg:8: group.2=2: 2 is in more than one group",
    ]);
  });
});

describe("a quorum", () => {
  const ensemble = (text: string): ReturnType<typeof readEnsemble>["ensemble"] =>
    readEnsemble(parseProperties(text, "f")).ensemble;

  test("is a majority of the voters, excluding observers", () => {
    const plain = ensemble("server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\nserver.4=d:1:2:observer");
    expect(isQuorum(plain, new Set([1, 4]))).toBe(false);
    expect(isQuorum(plain, new Set([1, 3]))).toBe(true);
    expect(isQuorum(ensemble(""), new Set([1]))).toBe(false);
  });

  test("with groups, is a weighted majority within a majority of the groups", () => {
    const servers = Array.from({ length: 9 }, (_, index) => `server.${index + 1}=h${index + 1}:1:2\n`).join("");
    const grouped = ensemble(`${servers}group.1=1:2:3\ngroup.2=4:5:6\ngroup.3=7:8:9\nweight.1=3`);
    expect(isQuorum(grouped, new Set([1, 4, 5]))).toBe(true);
    expect(isQuorum(grouped, new Set([2, 3, 4, 5]))).toBe(false);
    expect(isQuorum(grouped, new Set([4, 5, 7, 8]))).toBe(true);
    const weightless = ensemble(
      `${servers}group.1=1:2:3\ngroup.2=4:5:6\ngroup.3=7:8:9\nweight.7=0\nweight.8=0\nweight.9=0\nweight.4=0\nweight.5=0\nweight.6=0`,
    );
    expect(isQuorum(weightless, new Set([1, 2]))).toBe(true);
  });
});

describe("a dynamic file", () => {
  const main = "dataDir=/d\ninitLimit=1\nsyncLimit=1\ndynamicConfigFile=zoo.cfg.dynamic\n";
  const servers = "server.1=a:1:2;2181\nserver.2=b:1:2\nserver.3=c:1:2\n";

  test("provides the server lines and, optionally, this member's client port", () => {
    const { config } = read(`${main}clientPort=2181`, "1", servers);
    expect(config).toMatchObject({
      self: { host: "a" },
      clientAddress: { host: "0.0.0.0", port: 2181 },
      ensemble: { version: 0x1_0000_0000 },
    });
    expect(problems(`${main}clientPort=2182`, "1", servers)).toEqual([
      "zoo.cfg:5: clientPort=2182: conflicts with the client address 0.0.0.0:2181 in this member's server line",
    ]);
  });

  test("must contain all server lines and no other keys", () => {
    expect(problems(`${main}server.4=d:1:2`, "1", `${servers}version=1\ntickTime=5`)).toEqual([
      "zoo.cfg:5: server.4=d:1:2: must be moved to the file named by dynamicConfigFile",
      "zoo.cfg.dynamic:4: version=1: not allowed here: the version is taken from the suffix of the file name",
      "zoo.cfg.dynamic:5: tickTime=5: only server, group and weight lines are allowed in this file",
    ]);
  });
});

describe("values", () => {
  test("session timeouts default to multiples of tickTime, and the minimum must not exceed the maximum", () => {
    expect(read("dataDir=/d").config).toMatchObject({
      tickTime: 3000,
      minSessionTimeout: 6000,
      maxSessionTimeout: 60_000,
    });
    expect(read("dataDir=/d\nminSessionTimeout=1\nmaxSessionTimeout=2").config).toMatchObject({
      minSessionTimeout: 1,
      maxSessionTimeout: 2,
    });
    expect(problems("dataDir=/d\nmaxSessionTimeout=10")).toEqual([
      "zoo.cfg:2: maxSessionTimeout=10: the minimum session timeout (6000 ms) exceeds the maximum (10 ms)",
    ]);
    expect(problems("dataDir=/d\ntickTime=0")).toEqual([
      "zoo.cfg:2: tickTime=0: expected a whole number from 1 to 2147483647",
    ]);
  });

  test("lenient booleans accept any text, as in Java, and warn about unknown values", () => {
    const { config, warnings } = read(
      "dataDir=/d\nquorumListenOnAllIPs=yes\nforceSync=NO\nskipACL=yes\nsnapshot.trust.empty=TRUE\nleaderServes=true",
    );
    expect(config).toMatchObject({
      quorumListenOnAllIPs: false,
      forceSync: true,
      skipACL: true,
      snapshotTrustEmpty: true,
      leaderServes: true,
    });
    expect(warnings).toEqual([
      "zoo.cfg:2: quorumListenOnAllIPs=yes: treated as false, like any value other than true",
      "zoo.cfg:3: forceSync=NO: treated as yes, like any value other than no",
      "zoo.cfg:6: leaderServes=true: treated as yes, like any value other than no",
    ]);
    expect(read("dataDir=/d\nforceSync=no\nskipACL=TRUE").config).toMatchObject({ forceSync: false, skipACL: false });
    expect(problems("dataDir=/d\nstandaloneEnabled=yes")).toEqual([
      "zoo.cfg:2: standaloneEnabled=yes: expected true or false",
    ]);
  });

  test("Kerberos principals are shortened only for true in lower case", () => {
    const { config, warnings } = read(
      "dataDir=/d\nkerberos.removeHostFromPrincipal=True\nkerberos.removeRealmFromPrincipal=true",
    );
    expect(config).toMatchObject({ kerberosRemoveHostFromPrincipal: false, kerberosRemoveRealmFromPrincipal: true });
    expect(warnings).toEqual([expect.stringContaining("removeHostFromPrincipal=True: treated as false")]);
  });

  test("snapRetainCount is raised to at least three", () => {
    const { config, warnings } = read("dataDir=/d\nautopurge.snapRetainCount=1");
    expect(config).toMatchObject({ autopurgeSnapRetainCount: 3 });
    expect(warnings).toEqual(["zoo.cfg:2: autopurge.snapRetainCount=1: raised to the minimum of 3"]);
  });

  test("keys that Apache takes only as JVM options can be set in the file", () => {
    expect(read("dataDir=/d\njute.maxbuffer=4194304\nreadonlymode.enabled=true").config).toMatchObject({
      juteMaxbuffer: 4_194_304,
      readonlymodeEnabled: true,
    });
  });

  test("four-letter words are a list", () => {
    expect(read("dataDir=/d").config["4lwCommandsWhitelist"]).toEqual(["srvr"]);
    expect(read("dataDir=/d\n4lw.commands.whitelist=stat, ruok , *").config["4lwCommandsWhitelist"]).toEqual([
      "stat",
      "ruok",
      "*",
    ]);
  });

  test("extended types require a server id of at most 254", () => {
    const text = "dataDir=/d\ninitLimit=1\nsyncLimit=1\nserver.255=a:1:2\nserver.1=b:1:2\nserver.2=c:1:2\n";
    expect(problems(text, "255")).toEqual([]);
    expect(problems(`${text}extendedTypesEnabled=true`, "255")[0]).toContain("requires a server id of at most 254");
  });
});

test("rejects unsupported settings, and warns by name about ignored and unknown keys", () => {
  expect(problems("dataDir=/d\nelectionAlg=1")).toEqual([
    "zoo.cfg:2: electionAlg=1: only 3 is supported: the older algorithms have been removed from ZooKeeper too",
  ]);
  expect(
    read(
      "dataDir=/d\nreconfigEnabled=true\nsnapcount=5\nzookeeper.snapCount=5\nmetricsProvider.className=x\naudit.enable=true",
    ).warnings,
  ).toEqual([
    "zoo.cfg:5: metricsProvider.className=x: has no effect: it applies only to a JVM. " +
      "For metrics, use org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider",
    "zoo.cfg:3: unknown key snapcount: Apache ZooKeeper would set the system property zookeeper.snapcount, " +
      "but it is ignored here; did you mean snapCount?",
    "zoo.cfg:4: unknown key zookeeper.snapCount: Apache ZooKeeper would set the system property " +
      "zookeeper.zookeeper.snapCount, but it is ignored here; use snapCount",
    "zoo.cfg:6: unknown key audit.enable: Apache ZooKeeper would set the system property zookeeper.audit.enable, but it is ignored here",
  ]);
});

test("a missing dataDir is reported once, without follow-on errors", () => {
  expect(problems("clientPort=1\nserver.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\ninitLimit=1\nsyncLimit=1")).toEqual([
    "zoo.cfg: dataDir is missing, expected a path: Directory for snapshots and for the myid file, which contains this member's id",
  ]);
});
