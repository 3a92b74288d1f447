import * as fc from "fast-check";
import { expect, test } from "vitest";
import { errorCode } from "../error.ts";
import { invalidTextIn, loadJaasFile, readJaasFile } from "./jaas-file.ts";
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

test("a Kerberos module may use the JVM's own properties, and the default principal", async () => {
  const options = "-Djava.security.auth.login.config=/jaas.conf -Dsun.security.krb5.principal=alice";
  const text = 'A { a.Krb5LoginModule required keyTab="${user.home}/k"; a.Krb5LoginModule optional principal=bob; };';
  const file = await loadJaasFile({ KAFKA_OPTS: options, HOME: "/home/a" }, async () => Buffer.from(text));
  expect(file.sections.get("A").map((module) => Object.fromEntries(module.options))).toEqual([
    { principal: "alice", keyTab: "/home/a/k" },
    { principal: "bob" },
  ]);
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

const section = (text: string): string => `KafkaServer {\nM required\n${text}\n};`;
/** As a properties file delivers it. */
const latin1 = (text: string): string => Buffer.from(text).toString("latin1");

test.each([
  [section('a="hunter2"\n# the users\nb="x";'), /line 4, column 1: .*# does not start a comment/],
  [section('a="hunter2";\nb="x";'), /line 3, column 12: this semicolon ends the login module/],
  [section('a="hunter2"'), /line 3, column 12: expected a semicolon after the login module's last option/],
  [section('a="hunter2"\nN required;'), /line 3, column 12: expected a semicolon before the next login module/],
  [section('a="hunter2", b="x";'), /line 3, .*not with commas/],
  [section('a="hunter2" \\\nb="x";'), /line 3, .*remove the backslash/],
  [section('a=\\"hunter2\\";'), /line 3, .*remove the backslash/],
  [section('a="hunter2";;'), /line 3, .*extra semicolon/],
  [section("a=hunter2#1;"), /line 3, [^#]*needs double quotes$/],
  [section('a="hunter2”;'), /line 3, .*not closed.*U\+201D/],
  [section('a="hunter2"；'), /line 3, .*U\+FF1B/],
  ['S { M required a="hunter2"; }\nT { };', /line 1, column 30: expected a semicolon after the section's }/],
  ['S { M required a="hunter2";\nT { };', /line 2, column 1: expected }; to close the section before/],
  ['S { M required a="hunter2";', /expected }; to close the section$/],
  ['M required a="hunter2";', /a JAAS file has sections/],
  ['sasl.jaas.config=M required a="hunter2";', /a JAAS file has sections/],
])("names the slip in the file %j", (text, message) => {
  expect(() => parseJaasFile(text, "f")).toThrow(message);
  expect(() => parseJaasFile(text, "f")).not.toThrow("hunter2");
});

test.each([
  ["M required", /end each line but the last with a backslash/],
  ['M required a="hunter2"; b="x";', /column 23: this semicolon ends/],
  ['M required a="hunter2"; # the login', /move the comment/],
  [`'M required a="hunter2";'`, /quotes around the whole value/],
  ['KafkaClient { M required a="hunter2"; };', /only a JAAS file has sections/],
  [latin1("M required a=“hunter2”;"), /U\+201C is a typographic/],
])("names the slip in the value %j", (text, message) => {
  expect(() => parseLoginModule(text, "k")).toThrow(message);
  expect(() => parseLoginModule(text, "k")).not.toThrow("hunter2");
});

test.each([
  ["a=“hunter2”;", "line 3, column 3: U+201C is a typographic"],
  ['a="hunter2” b=“x";', "line 3, column 3: U+201D is a typographic"],
  ['a="hunter2"\n\u00a0\u00a0b="x";', "line 4, column 1: U+00A0 is a no-break"],
  [latin1('a="hunter2" \u00a0b="x";'), "line 3, column 13: U+00A0"],
  ['a="hunter2\\d";', "line 3, column 3: a backslash between quotes is dropped"],
  ['a="x"\na="hunter2";', "line 4, column 1: this option is set twice"],
  ['user_密码="“hunter2”\u00a0";', undefined],
])("reads %j as Java does, with the warning %s", (text, slip) => {
  const [{ slips }] = parseJaasFile(section(text), "f").get("KafkaServer");
  expect(slips).toEqual(slip && [expect.stringContaining(`f: ${slip}`)]);
  expect(String(slips)).not.toContain("hunter2");
});

test("any option survives being written and read", async () => {
  const text = fc.string({ unit: fc.constantFrom("é", "密", "😀", ..."an1 \"'\\/*;=$\n\r\t\0".split("")) });
  await fc.assert(
    fc.property(fc.array(fc.tuple(text, text)), (pairs) => {
      const module = { className: "a.B", options: new Map(pairs) };
      expect(parseLoginModule(formatLoginModule(module), "x")).toEqual(module);
    }),
  );
});

test("any text is parsed or refused with ERR_JAAS, and no error quotes it", async () => {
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
  await fc.assert(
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

test("a file is UTF-8 as in Java: other bytes are harmless in comments, and get a warning in values", async () => {
  const gbk = "\xc3\xdc\xc2\xeb";
  const read = async (value: string) => {
    const bytes = Buffer.from(`// ${gbk}\n/*${gbk}*/ S { M required a="${value}"; };`, "latin1");
    const [{ options, slips = [] }] = (await readJaasFile("f", "", async () => bytes)).sections.get("S");
    expect([invalidTextIn(bytes, "f") ?? []].flat()).toEqual(slips);
    return [options.get("a"), ...slips];
  };
  expect(await read(latin1("pass1äö"))).toEqual(["pass1äö"]);
  expect(await read("pass1\xe4\xf6")).toEqual(["pass1\ufffd\ufffd", expect.stringMatching(/^f: line 2, .*as UTF-8/)]);
});

test.each([
  ["UTF-16 without a mark", Buffer.from("Server { M required; };", "utf16le")],
  ["GBK with a backslash in a character", Buffer.from('S { M required a="\x95\\"; };', "latin1")],
])("a file in %s is refused, and its encoding is named", async (_, bytes) => {
  await expect(readJaasFile("f", "", async () => bytes)).rejects.toMatchObject({ code: "ERR_JAAS" });
  expect(invalidTextIn(bytes, "f")).toContain("save the file as UTF-8");
});
