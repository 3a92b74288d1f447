// @tier release
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ignoreOperational } from "../../src/lib/error.ts";
import { parseKafkaRules, parsePrincipal, parseZooKeeperRules } from "../../src/lib/java/kerberos-rules.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { run } from "../support/harness/processes.ts";
import { SEED_OFFSET } from "../support/harness/seed.ts";

const classPath = await apacheKafkaClassPath("2.7.1");
const REALM = "A.TEST";

/** One of the words, where _ is the empty one. */
const oneOf = (words) => fc.constantFrom(...words.split(" ").map((word) => (word === "_" ? "" : word)));
const joined = (...parts) => fc.tuple(...parts).map((texts) => texts.join(""));

const principals = joined(
  oneOf("kafka Alice app-1 HOST$ a.b banana $1"),
  oneOf("_ _ _ /host.a.test /Admin / /a/b"),
  oneOf("@A.TEST @A.TEST @a.test @B.TEST @AxTEST @SUB.A.TEST"),
);
const substitutions = joined(
  oneOf(
    String.raw`s/@.*/ s/@.*/ s/.*/ s/a/ s// s/^(.*)@(.*)$/ s/(a)|(n)/ s/(?i)A/ s/\W+/ s/(?<x>\w)/ s/[^a-k]*?/ s/\$/ s/(/`,
  ),
  oneOf("/ / / user/ $1/ $2$1/ $0x/ $11/ \\$/ $/ \\/ ${x}/ $&/ \\1/"),
  oneOf("_ g"),
);
const rule = joined(
  oneOf("RULE:[1: RULE:[1: RULE:[2: RULE:[2: RULE:[3:"),
  oneOf("$1] $1] $1@$0] $1@$0] $1-$2] $1/$2@$0] $0$01] fixed] $] ]"),
  fc.oneof(
    oneOf(String.raw`_ _ _ (.*) (.*@A.TEST) (.*@A\.TEST) (kafka|Alice) (^[a-z]+.*$) (a) ()`),
    oneOf(String.raw`_ _ (.*@\QA.TEST\E$) (\QHOST$) (\A\p{Lower}+\z) ([\p{Alnum}\-]+@.*)`),
  ),
  fc.oneof(oneOf("_"), substitutions, substitutions),
  oneOf("_ _ _ _ _ _ _ _ /L /U L / x"),
);
const rules = fc.array(fc.oneof(oneOf("DEFAULT"), rule, rule, rule), { minLength: 1, maxLength: 3 });

function outcome(text, parse) {
  try {
    const principal = parsePrincipal(text);
    const user = principal && parse()(principal, REALM).user;
    return user === undefined ? "none" : `<${user}>`;
  } catch (error) {
    return ignoreOperational(error) ?? "none";
  }
}

test.runIf(classPath !== undefined)("principals map to the same users as in Apache's classes", async () => {
  const generated = await fc.sample(fc.tuple(principals, rules), { numRuns: 20_000, seed: 1 + SEED_OFFSET });
  // ZooKeeper's class can't be loaded with invalid rules.
  const cases = [["first@A.TEST", ["DEFAULT"]], ...generated];
  const options = [
    "--add-exports=java.security.jgss/sun.security.krb5=ALL-UNNAMED",
    ...["conf=/dev/null", `realm=${REALM}`, "kdc=127.0.0.1"].map((option) => `-Djava.security.krb5.${option}`),
  ];
  const program = jvm(classPath, join(import.meta.dirname, "../support/kerberos/Names.java"), options);
  const input = cases.map((one) => one.flat().join("\t")).join("\n");
  const apache = (await run(JAVA, [...program, REALM], { input, timeoutMs: 120_000 })).stdout.split("\n");
  const compared = cases.map(([principal, texts], index) => {
    const parsers = [() => parseKafkaRules(texts), () => parseZooKeeperRules(texts.join(" "))];
    return {
      principal,
      texts,
      ours: parsers.map((parse) => outcome(principal, parse)).join("\t"),
      apache: apache[index],
    };
  });
  expect(compared.filter((one) => one.ours !== one.apache).slice(0, 5)).toEqual([]);
  expect(compared.filter(({ ours }) => !ours.includes("none")).length).toBeGreaterThan(2000);
});
