import * as fc from "fast-check";
import { expect, test } from "vitest";
import { errorCode } from "./error.ts";
import { loadJaasFile } from "./jaas-file.ts";
import { formatLoginModule, parseJaasFile, parseLoginModule } from "./jaas.ts";

const FILE = `// The broker's logins
KafkaServer {
  a.PlainLoginModule REQUIRED /* both */ username=admin password='it\\'s' user_bob="a\\tb\\101\\\\//c";
  a.ScramLoginModule optional "user_x@y"="\${secret}";
};
Client { };`;

test("reads the file that KAFKA_OPTS names, with comments, quotes, escapes and system properties", async () => {
  const environment = { KAFKA_OPTS: "-Xmx1g -Dsecret=s3 -Djava.security.auth.login.config==file:///etc/jaas.conf" };
  const file = await loadJaasFile(environment, async (path) => Buffer.from(path === "/etc/jaas.conf" ? FILE : ""));
  expect(file.sections.get("KafkaServer").map(({ className, options }) => [className, ...options])).toEqual([
    ["a.PlainLoginModule", ["username", "admin"], ["password", "it's"], ["user_bob", "a\tbA\\//c"]],
    ["a.ScramLoginModule", ["user_x@y", "s3"]],
  ]);
  expect(file.sections.get("Client")).toEqual([]);
  expect(await loadJaasFile({ KAFKA_OPTS: "-Dother=1" }, () => Promise.reject(new Error()))).toBeUndefined();
  await expect(loadJaasFile(environment, () => Promise.reject(new Error("no such file")))).rejects.toThrow(
    "cannot read the JAAS file /etc/jaas.conf: no such file; correct -Djava.security.auth.login.config in KAFKA_OPTS",
  );
});

test.each([
  ["", "column 1: expected the class name"],
  ['M password="hunter2";', "column 3: expected required, requisite"],
  ['M required password="hunter2"', "column 30: expected an option such as"],
  ['M required password="hunter2;', "column 21: this quote is not closed"],
  ["M required password=hunter2!x;", "column 28: expected an option"],
  ["M required password=my hunter2;", "column 31: expected = after"],
  ["M required; M required;", "column 13: expected nothing after"],
])("says where %j is wrong, without quoting it", (text, problem) => {
  expect(() => parseLoginModule(text, "sasl.jaas.config")).toThrow(
    `sasl.jaas.config: invalid JAAS syntax at line 1, ${problem}`,
  );
  expect(() => parseLoginModule(text, "sasl.jaas.config")).not.toThrow("hunter2");
});

test("any option survives being written and read", () => {
  const text = fc.string({ unit: fc.constantFrom("é", "密", "😀", ..."an1 \"'\\/*;=$\n\r\t\0".split("")) });
  fc.assert(
    fc.property(fc.array(fc.tuple(text, text)), (pairs) => {
      const module = { className: "a.B", options: new Map(pairs) };
      expect(parseLoginModule(formatLoginModule(module), "x")).toEqual(module);
    }),
  );
});

test("any text is parsed or refused with ERR_JAAS, and no error quotes it", () => {
  const pieces = fc.constantFrom(
    ..."{};=\"'\\/* \n$\0".split(""),
    "/*",
    "//",
    "${",
    "required",
    "hunter2",
    "S { M required ",
    "};",
  );
  fc.assert(
    fc.property(fc.array(pieces, { maxLength: 30 }), (parts) => {
      for (const parse of [parseLoginModule, parseJaasFile]) {
        try {
          parse(parts.join(""), "x");
        } catch (error) {
          expect(errorCode(error)).toBe("ERR_JAAS");
          expect(error.message).not.toContain("hunter2");
        }
      }
    }),
    { numRuns: 300 },
  );
});
