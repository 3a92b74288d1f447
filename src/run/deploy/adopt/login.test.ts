import { expect, test } from "vitest";
import { specOf, surveyOf } from "../../../../test/support/deploy/surveys.ts";
import { parseJaasFile } from "../../../lib/java/jaas.ts";
import { parseProperties } from "../../../lib/java/properties.ts";
import { listenersOf } from "../node-files/settings.ts";
import { loginProperties, withBrokerLogin } from "./login.ts";

const scram = (user) =>
  `org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="p";`;
const FILE = { path: "jaas.conf", sections: parseJaasFile(`KafkaServer { ${scram("file")} };`, "jaas.conf") };
const BROKER = `listeners=IN://:9092,OUT://:9093
listener.security.protocol.map=IN:SASL_SSL,OUT:SASL_SSL
inter.broker.listener.name=IN
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
listener.name.in.ssl.truststore.location=/in.jks
ssl.truststore.location=/all.jks
listener.name.in.scram-sha-256.sasl.jaas.config=${scram("other mechanism")}
listener.name.out.scram-sha-512.sasl.jaas.config=${scram("other listener")}
`;

test.each([
  ["file", ""],
  ["inline", `listener.name.in.scram-sha-512.sasl.jaas.config=${scram("inline")}`],
])("takes the login between brokers: %s", (user, line) => {
  const broker = parseProperties(BROKER + line, "server.properties");
  expect(Object.fromEntries(loginProperties(broker, listenersOf(broker)[0], FILE))).toEqual({
    "security.protocol": "SASL_SSL",
    "sasl.mechanism": "SCRAM-SHA-512",
    "sasl.jaas.config": scram(user),
    "ssl.truststore.location": "/in.jks",
  });
});

test("asks one readable server how its broker starts, if the survey has left that out", async () => {
  const spec = specOf("1=a 2=b 3=c");
  const { servers } = surveyOf(spec, { running: spec, dead: ["a"] });
  const answers = Object.entries({
    shown: "LoadState=loaded\nExecStart={ argv[]=start.sh /server.properties ; ignore_errors=no }",
    file: "listeners=PLAINTEXT://:9092",
  }).map(([key, text]) => `@${key} ${btoa(text)}\n`);
  const asked: string[] = [];
  const login = ({ address }) => {
    asked.push(address);
    return Promise.resolve({ run: () => Promise.resolve(answers.join("")) });
  };
  await withBrokerLogin({ spec, fleet: { login }, host: {} } as never, servers);
  expect(asked).toEqual(["b"]);
});
