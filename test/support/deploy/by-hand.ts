import type { FoundServer, FoundService } from "../../../src/run/deploy/adopt/found.ts";
import type { Release } from "../../../src/run/deploy/survey/facts.ts";
import type { Launch } from "../../../src/run/deploy/survey/launch.ts";
import { parseProperties } from "../../../src/lib/java/properties.ts";

/** Servers a, b and c as somebody has set them up by hand, with brokers 0, 1 and 2 and members 1, 2 and 3. */

export const APACHE: Release = { engine: "apache", version: "3.9.2", build: undefined, fingerprint: undefined };
export const JAAS_OPTION = "-Djava.security.auth.login.config=/etc/jaas.conf";

export const brokerText = (id: number, more = "") => `broker.id=${id}
listeners=SASL_PLAINTEXT://${"abc"[id]}:9092
security.inter.broker.protocol=SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
password.encoder.secret=hunter2
log.dirs=/opt/kafka/logs
zookeeper.connect=a:2181,b:2181,c:2181
log.retention.ms=-1
${more}`;

export const MEMBER_TEXT = `dataDir=/opt/kafka/zookeeper
dataLogDir=/opt/kafka/log/zookeeper
clientPort=2181
initLimit=5
syncLimit=5
server.1=a:2888:3888
server.2=b:2888:3888
server.3=c:2888:3888
`;

export function launchWith(environment: Record<string, string>, more: Partial<Launch> = {}): Launch {
  const none = { settings: undefined, dropInVariables: {}, environmentFiles: [], fileVariables: {}, scriptOptions: [] };
  const variables = new Map(Object.entries(environment));
  return { user: "kafka", command: "", isCommandInDropIn: false, variables, environment, ...none, ...more };
}

export function foundServer(
  id: number,
  { broker = "", member = "", launch = launchWith({}), install = "/usr/local/kafka" } = {},
): FoundServer {
  const service = (name: string, file: string, text: string): FoundService => {
    const path = `${install}/config/${file}.properties`;
    const files = [`/etc/systemd/system/${name}.service`];
    return {
      starter: {
        kind: "unit",
        name: `${name}.service`,
        files,
        hasPrivateTmp: false,
        dependents: [],
        strayPid: undefined,
      },
      launch: {
        ...launch,
        command: `${install}/bin/${name}-server-start.sh ${path}`,
        settings: { path, bytes: Buffer.from(text) },
      },
      properties: parseProperties(text, path),
    };
  };
  return {
    sshHost: `10.0.0.${id + 1}`,
    glibc: "2.36",
    hasSelinux: false,
    install,
    release: APACHE,
    broker: service("kafka", "server", brokerText(id, broker)),
    member: service("zookeeper", "zookeeper", MEMBER_TEXT + member),
    storedBrokerId: id,
    myId: id + 1,
    directories: [],
    exposed: [],
  };
}
