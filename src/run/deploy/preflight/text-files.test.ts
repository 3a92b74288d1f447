import { expect, test } from "vitest";
import { APACHE } from "../../../../test/support/deploy/by-hand.ts";
import { RELEASE, specOf, surveyOf } from "../../../../test/support/deploy/surveys.ts";
import { checkTextFiles } from "./text-files.ts";

const provider = (name: string) => `org.apache.kafka.common.config.provider.${name}ConfigProvider`;
const SPEC = specOf(
  "1=a",
  `environment:
  kafka: { KAFKA_OPTS: -Djava.security.auth.login.config=/broker.conf }
  zookeeper: { KAFKA_OPTS: -Djava.security.auth.login.config=/member.conf }
settings:
  config.providers: f,d
  config.providers.f.class: ${provider("File")}
  config.providers.d.class: ${provider("Directory")}
  ssl.key.password: \${f:/values:rack}\${d:/secrets:zone}`,
);
const GBK = "\xc3\xdc\xc2\xeb";
const UTF8 = Buffer.from("密码").toString("latin1");

async function messagesFor(files: Record<string, string>, release = RELEASE) {
  const survey = surveyOf(SPEC, { running: SPEC, facts: { a: { release } } });
  const findings = await checkTextFiles(SPEC, survey, async (_, path) =>
    path in files ? Buffer.from(files[path], "latin1") : "missing",
  );
  expect(findings.filter(({ severity }) => severity !== "problem")).toEqual([]);
  return findings.map(({ message }) => message);
}

const filesWith = (value: string, comment = "") => ({
  "/broker.conf": `// ${comment}\nKafkaServer { M required password="${value}"; };`,
  "/member.conf": `/* ${comment}*/ Server { M required user_a="${value}"; };`,
  "/values": `# ${comment}\nrack=${value}`,
  "/secrets/zone": value,
});

test("names each file of a server that has a value in another encoding than UTF-8", async () => {
  expect(await messagesFor(filesWith(GBK))).toEqual([
    expect.stringMatching(/\/broker.conf: line 2, column 35: .*save the file as UTF-8/),
    expect.stringContaining("/member.conf: line 1"),
    expect.stringMatching(/\/values:2: .*save the file as UTF-8/),
    expect.stringContaining("/secrets/zone:1: "),
  ]);
});

test("accepts UTF-8, comments in any encoding, and missing files", async () => {
  expect([await messagesFor(filesWith(UTF8, GBK)), await messagesFor({})]).toEqual([[], []]);
});

test("accepts a JAAS file that the running Java reads in the same way", async () => {
  expect(await messagesFor({ "/broker.conf": filesWith(GBK)["/broker.conf"] }, APACHE)).toEqual([]);
});
