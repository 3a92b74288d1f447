import type { FoundServer } from "../../../src/deploy/adopt/describe.ts";
import type { Release } from "../../../src/deploy/survey/facts.ts";
import type { Launch } from "../../../src/deploy/survey/launch.ts";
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

export function foundServer(id: number, { broker = "", member = "", launch = launchWith({}) } = {}): FoundServer {
  return {
    sshHost: `10.0.0.${id + 1}`,
    install: "/usr/local/kafka",
    release: APACHE,
    broker: { launch, properties: parseProperties(brokerText(id, broker), "server.properties") },
    member: { launch, properties: parseProperties(MEMBER_TEXT + member, "zookeeper.properties") },
    storedBrokerId: id,
    myId: id + 1,
  };
}
