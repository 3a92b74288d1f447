import { SMALL_JVM, type ApacheRelease } from "./apache-tarball.ts";
import type { BareServer } from "./bare-server.ts";

/** Apache Kafka as public guides install it. Each script finds the download unpacked in /srv/download. */
export interface Installation {
  readonly version: ApacheRelease;
  readonly script: (server: BareServer, all: readonly BareServer[]) => string;
}

const file = (path: string, lines: readonly string[]) => `cat >${path} <<'END'\n${lines.join("\n")}\nEND`;
const VARIABLES = Object.entries(SMALL_JVM)
  .map((entry) => `"${entry.join("=")}"`)
  .join(" ");

const unit = (path: string, user: string, command: string, after = "network.target") =>
  file(path, [
    `[Unit]\nRequires=${after}\nAfter=${after}`,
    `[Service]\nUser=${user}\nEnvironment=${VARIABLES}\nExecStart=${command}\nRestart=on-failure`,
    "[Install]\nWantedBy=multi-user.target",
  ]);

const small = (replicas: number) => [
  "log.cleaner.dedupe.buffer.size=4000000",
  "group.initial.rebalance.delay.ms=0",
  "transaction.state.log.min.isr=1",
  ...["offsets.topic", "transaction.state.log"].flatMap((topic) => [
    `${topic}.num.partitions=1`,
    `${topic}.replication.factor=${replicas}`,
  ]),
];

const broker = (server: BareServer, all: readonly BareServer[], logDirs: string) => [
  `broker.id=${all.indexOf(server)}`,
  `advertised.listeners=PLAINTEXT://${server.address}:9092`,
  `log.dirs=${logDirs}`,
  "zookeeper.connect=localhost:2181",
  "zookeeper.connection.timeout.ms=120000",
  ...small(all.length),
];

const member = (dataDir: string, all: readonly BareServer[] = []) => [
  `dataDir=${dataDir}\nclientPort=2181\nadmin.enableServer=false\ninitLimit=10\nsyncLimit=5`,
  ...all.map(({ address }, index) => `server.${index + 1}=${address}:2888:3888`),
];

const KAFKA = "/etc/systemd/system/kafka.service";
const ZOOKEEPER = "/etc/systemd/system/zookeeper.service";
const startBroker = (home: string) => `${home}/bin/kafka-server-start.sh ${home}/config/server.properties`;
const startMember = (home: string) => `${home}/bin/zookeeper-server-start.sh ${home}/config/zookeeper.properties`;
const JAVA = "exec java $KAFKA_HEAP_OPTS $KAFKA_JVM_PERFORMANCE_OPTS";
const MEMBER_CLASS = "org.apache.zookeeper.server.quorum.QuorumPeerMain";

export const ANSIBLE: Installation = {
  version: "3.9.2",
  script: (server, all) => `
useradd --system kafka; useradd --system zookeeper
mv /srv/download /opt/kafka_2.13; ln -s /opt/kafka_2.13 /opt/kafka
mkdir -p /opt/zookeeper/bin /opt/zookeeper/conf /var/lib/zookeeper /var/lib/kafka/logs /etc/kafka
cp -r /opt/kafka/libs /opt/zookeeper/lib
${file("/opt/zookeeper/bin/zkServer.sh", ["#!/bin/sh", `${JAVA} -cp '/opt/zookeeper/lib/*' ${MEMBER_CLASS} /opt/zookeeper/conf/zoo.cfg`])}
chmod +x /opt/zookeeper/bin/zkServer.sh
${file("/opt/zookeeper/conf/zoo.cfg", member("/var/lib/zookeeper"))}
${file("/opt/kafka/config/server.properties", broker(server, all, "/var/lib/kafka/logs"))}
ln -s /opt/kafka/config/server.properties /etc/kafka/
chown -hR kafka: /opt/kafka* /var/lib/kafka /etc/kafka; chown -R zookeeper: /opt/zookeeper /var/lib/zookeeper
${unit("/lib/systemd/system/zookeeper.service", "zookeeper", "/opt/zookeeper/bin/zkServer.sh start-foreground")}
${unit("/lib/systemd/system/kafka.service", "kafka", "/opt/kafka/bin/kafka-server-start.sh /etc/kafka/server.properties")}
systemctl enable --now zookeeper kafka`,
};

export const IN_HOME: Installation = {
  version: "3.9.2",
  script: (server, all) => `
useradd --create-home kafka; mv /srv/download /home/kafka/kafka
${file("/home/kafka/kafka/config/server.properties", broker(server, all, "/home/kafka/kafka-logs"))}
${file("/home/kafka/kafka/config/zookeeper.properties", member("/tmp/zookeeper"))}
chown -R kafka: /home/kafka; chmod 700 /home/kafka
${unit(ZOOKEEPER, "kafka", startMember("/home/kafka/kafka"))}
${unit(KAFKA, "kafka", `/bin/sh -c '${startBroker("/home/kafka/kafka")} > /home/kafka/kafka/kafka.log 2>&1'`, "zookeeper.service")}
systemctl enable --now zookeeper kafka`,
};

/** The first server's units also have other names. */
export const DATA_IN_TMP: Installation = {
  version: "3.9.2",
  script: (server, all) => {
    const [kafka, zookeeper] = server === all[0] ? ["broker", "kafka-zookeeper"] : ["kafka", "zookeeper"];
    return `
mv /srv/download /usr/local/kafka; mkdir /tmp/zookeeper; echo ${all.indexOf(server) + 1} >/tmp/zookeeper/myid
${file("/usr/local/kafka/config/server.properties", broker(server, all, "/tmp/kafka-logs"))}
${file("/usr/local/kafka/config/zookeeper.properties", member("/tmp/zookeeper", all))}
${unit(`/etc/systemd/system/${zookeeper}.service`, "root", startMember("/usr/local/kafka"))}
${unit(`/etc/systemd/system/${kafka}.service`, "root", startBroker("/usr/local/kafka"), `${zookeeper}.service`)}
systemctl enable --now ${zookeeper} ${kafka}`;
  },
};

/** A unit gives these characters a meaning. */
export const NOHUP_OPTIONS = String.raw`-Dvendor.password=50%n"hunter2\t -Djute.maxbuffer=2000000`;

export const NOHUP: Installation = {
  version: "2.7.1",
  script: (server, all) => `
mv /srv/download /root/kafka; cd /root/kafka
${file("config/server.properties", broker(server, all, "/root/kafka/data"))}
${file("config/zookeeper.properties", member("/data/zookeeper"))}
export ${VARIABLES} KAFKA_OPTS='${NOHUP_OPTIONS}'
nohup bin/zookeeper-server-start.sh config/zookeeper.properties >zookeeper.out 2>&1 </dev/null &
nohup bin/kafka-server-start.sh config/server.properties >kafka.out 2>&1 </dev/null &`,
};

/** Apache's jars, in the places and under the units of Confluent's packages. */
export const CONFLUENT: Installation = {
  version: "3.9.2",
  script: (server, all) => `
useradd --system cp-kafka; mkdir -p /usr/share/java /etc/kafka; mv /srv/download/libs /usr/share/java/kafka
install -d -o cp-kafka /var/lib/kafka /var/lib/zookeeper
${file("/usr/bin/kafka-server-start", ["#!/bin/sh", `${JAVA} -cp '/usr/bin/../share/java/kafka/*' kafka.Kafka "$@"`])}
${file("/usr/bin/zookeeper-server-start", ["#!/bin/sh", `${JAVA} -cp '/usr/bin/../share/java/kafka/*' ${MEMBER_CLASS} "$@"`])}
chmod +x /usr/bin/*-server-start
${file("/etc/kafka/server.properties", broker(server, all, "/var/lib/kafka"))}
${file("/etc/kafka/zookeeper.properties", member("/var/lib/zookeeper"))}
cd /lib/systemd/system
${unit("confluent-zookeeper.service", "cp-kafka", "/usr/bin/zookeeper-server-start /etc/kafka/zookeeper.properties")}
${unit("confluent-kafka.service", "cp-kafka", "/usr/bin/kafka-server-start /etc/kafka/server.properties")}
systemctl enable --now confluent-zookeeper confluent-kafka`,
};

const kraftNode = ({ address }: BareServer) => [
  "process.roles=broker,controller\nnode.id=1\nlog.dirs=/var/lib/kafka",
  `listeners=PLAINTEXT://${address}:9092,CONTROLLER://localhost:9093`,
  "controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@localhost:9093",
  "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:ANONYMOUS",
  ...["num.partitions", "replication.factor", "min.isr"].map((key) => `share.coordinator.state.topic.${key}=1`),
  ...small(1),
];

export const KRAFT: Installation = {
  version: "4.4.0",
  script: (server) => `
mv /srv/download /opt/kafka; cd /opt/kafka
${file("config/server.properties", kraftNode(server))}
env ${VARIABLES} bin/kafka-storage.sh format -t MkU3OEVBNTcwNTJENDM2Qg -c config/server.properties
${unit(KAFKA, "root", startBroker("/opt/kafka"))}
systemctl enable --now kafka`,
};
