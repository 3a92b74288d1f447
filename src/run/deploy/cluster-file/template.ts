import { stringify } from "yaml";
import { lineIf } from "../../../lib/text/wording.ts";
import { hasTwoRooms, TWO_ROOM_REPLICAS } from "./racks.ts";
import type { HostSpec } from "./spec.ts";

export interface Answers {
  readonly hosts: readonly string[];
  /** One for each host, or none. */
  readonly racks?: readonly string[];
  /** Those of the hosts that get no broker. */
  readonly memberOnly?: readonly string[];
  readonly sshUser: string | undefined;
  readonly sshKey: string | undefined;
  readonly sshOptions: readonly string[];
  readonly security?: boolean;
}

function scalar(value: string): string {
  return stringify(value, { lineWidth: 0, blockQuote: false }).trimEnd();
}

function hostText({ id, address, rack, brokers }: Pick<HostSpec, "id" | "address" | "rack" | "brokers">): string {
  return [
    `  - id: ${id}`,
    `address: ${scalar(address)}`,
    ...(rack === undefined ? [] : [`rack: ${scalar(rack)}`]),
    ...lineIf(brokers === 0, "brokers: 0"),
  ].join("\n    ");
}

const TWO_ROOMS = `# Two replicas in each rack, also for the internal topics.\nreplicas: ${TWO_ROOM_REPLICAS}\n\n`;

function durabilityText(replicas: number, hostCount: number): string {
  if (hostCount < 3)
    return "With fewer than three hosts, the cluster can't take writes after the loss of just any one.";
  if (replicas < 3) return "With fewer than three brokers, a write with acks=all may succeed with only one copy.";
  if (replicas === TWO_ROOM_REPLICAS)
    return "Four copies of each record, and two before a write with acks=all succeeds. While a rack lags, both are in the other.";
  return "Three copies of each record, and two before a write with acks=all succeeds: one server may be down.";
}

/** The file that `odradek init` writes. What is commented out shows a default, or an example where there is none. */
export function clusterFileText(answers: Answers): string {
  const { racks = [], memberOnly = [], sshUser, sshKey, sshOptions, security } = answers;
  const hosts = answers.hosts.map((address, index) => ({
    id: index + 1,
    address,
    rack: racks[index],
    brokers: memberOnly.includes(address) ? 0 : 1,
  }));
  const line = (key: string, value: string | undefined, example: string): string =>
    value === undefined ? `#${key}: ${example}` : `${key}: ${value}`;
  const replicas = hasTwoRooms(hosts)
    ? TWO_ROOM_REPLICAS
    : Math.min(hosts.filter(({ brokers }) => brokers > 0).length, 3);
  return `# The cluster as it should be. After any change, run: odradek deploy
# It shows its plan and asks before it changes anything. docs/reference/cluster-file.md describes every key.

# Each host runs a Kafka broker, unless it has brokers: 0. Three run a ZooKeeper member, in different racks if possible.
#   To add a node, add a host with a new id.
#   To replace a server, change its address and keep its id.
#   To remove a node, delete its lines. Its partitions are moved to the others first.
hosts:
${hosts.map(hostText).join("\n")}
    #rack: zone-a                 # give every host a rack, or none
    #brokers: 2                   # on a large server: about one for every two cores
    #ssh: kafka.example.com       # if ssh reaches it at another address than clients do
    #settings:                    # for this host alone
    #  num.replica.fetchers: 2

${replicas === TWO_ROOM_REPLICAS ? TWO_ROOMS : ""}# How to log in. The user must be root, or able to use sudo.
# Your ssh agent, ~/.ssh/config and known_hosts apply as usual.
ssh:
  ${line("user", sshUser && scalar(sshUser), "ubuntu")}
  ${line("key", sshKey && scalar(sshKey), "~/.ssh/id_ed25519")}
  #port: 22
  ${sshOptions.length === 0 ? "#options: [ProxyJump=bastion.example.com]" : ["options:", ...sshOptions.map(scalar)].join("\n    - ")}

# TLS, passwords and ACLs. Without them, anyone who reaches the ports can read and delete everything.
# It can be turned on later while clients go on, but it can't be turned off again.
${security === true ? "" : "#"}security: true

# With security, your own certificate for the clients, and further ports. See docs/operate/deploy-security.md.
#certificate: { file: tls/kafka.crt, key: tls/kafka.key, chain: tls/intermediate.crt, authority: tls/root.crt }
#listeners: { outside: { port: 9095 } }

# Whether each host also runs a schema registry, with Confluent's API. See docs/develop/registry.md.
#registry: false

# Scheduled backups, with a copy off the site. See docs/operate/backup.md.
#backup: { host: 1, directory: /mnt/backups/kafka, schedule: hourly }

# Lines for server.properties. docs/reference/config.md lists them all.
settings:
  # ${durabilityText(replicas, hosts.length)}
  # Unless you set these two, they follow the number of ${replicas === TWO_ROOM_REPLICAS ? "replicas" : "hosts"}.
  #default.replication.factor: ${replicas}
  #min.insync.replicas: ${replicas < 3 ? 1 : 2}
  #log.retention.hours: 168

# Lines for zookeeper.properties.
zookeeperSettings:
  #tickTime: 2000

# The services run as this user, who is created if necessary.
#user: kafka

paths:
  #install: /opt/kafka
  #logDirs: [/opt/kafka/logs]                # Kafka's data
  #zookeeperData: /opt/kafka/zookeeper
  #zookeeperLog: /opt/kafka/log/zookeeper

ports:
  #kafka: 9092
  #secure: 9093                              # for TLS, if security is turned on later
  #internal: 9091                            # between the brokers, with a certificate of your own
  #zookeeper: 2181
  #quorum: 2888
  #election: 3888
  #metrics: 9404                             # /metrics and /ready; closed unless set
  #zookeeperMetrics: 7000
  #registry: 8081

# To run Apache Kafka on the same data, set both of these. The servers then need Java.
#engine: apache
#tarball: kafka_2.13-3.9.2.tgz
# docs/operate/kafka-4.md leads on from there to KRaft and Kafka 4.
`;
}
