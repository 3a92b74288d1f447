import { expect, test } from "vitest";
import { recordCommands } from "../../../test/support/commands/record-commands.ts";
import { jsonLines } from "../../console/views/record-files.ts";
import { writeFileSync } from "../../host/durable-file.ts";
import { parseJsonLine } from "./record-json.ts";

test("each format writes Java's bytes, and takes back what it prints", async () => {
  const { create, lines, odradek } = await recordCommands();
  const uuid = "123e4567-e89b-12d3-a456-426614174000";
  for (const [format, pairs] of Object.entries({
    integer: [
      ["-2147483648", "80000000"],
      ["7", "00000007"],
    ],
    long: [
      ["9223372036854775807", "7fffffffffffffff"],
      ["25200129", "0000000001808601"],
    ],
    double: [
      ["0.1", "3fb999999999999a"],
      ["-0.0", "8000000000000000"],
      ["NaN", "7ff8000000000000"],
      ["1e+21", "444b1ae4d6e2ef50"],
    ],
    uuid: [[uuid, Buffer.from(uuid).toString("hex")]],
    hex: [
      ["00ff", "00ff"],
      ["", ""],
    ],
    text: [["\0\0\0\0\u0001", "0000000001"]],
  })) {
    await create(format, 1);
    const as = `${format} --value-format ${format}`;
    const texts = pairs.map(([text]) => text);
    await lines(`produce ${as}`, { input: `${texts.join("\n")}\n` });
    expect(await lines(`consume ${as} -e`)).toEqual(texts);
    expect(await lines(`consume ${as} -e --filter value=${texts[0]}`)).toEqual([texts[0]]);
    await lines(`produce ${as} --json`, { input: (await odradek(`consume ${as} -e --json`)).stdout });
    expect(await lines(`consume ${format} -e --value-format hex`)).toEqual([...pairs, ...pairs].map(([, hex]) => hex));
  }

  const misfit = await odradek("consume integer -e --value-format long --json");
  expect(misfit.stderr).toMatch(/^warning: a value of integer does not fit --value-format: .* has 4 bytes\n$/);
  for (const [line, input, message] of [
    ["produce long --value-format long --json", misfit.stdout, "did not fit its format"],
    ["produce long --value-format int", "2147483648", "line 1 does not fit --value-format integer"],
    ["produce long --value-format double", "9007199254740993", "a number that a double can hold"],
    ["produce long --value-format long --subject s", "1", "give one of them"],
    ["produce long --key-format long", "1", "requires --key-separator"],
    ["consume long --value-format float", "", "expected text, hex"],
    ["consume integer -e --value-format long --filter value>1", "", "4 records were not searched"],
    ["consume long -f %z", "", "unknown placeholder %z"],
  ]) {
    const { code, stderr } = await odradek(line, { input });
    expect([code > 0, stderr]).toEqual([true, expect.stringContaining(message)]);
  }
});

test("produce takes back the headers and records of each output of consume", async () => {
  const { create, put, lines, odradek } = await recordCommands();
  await create("t", 1);
  const headers = [
    { key: "a", value: "1" },
    { key: "b", value: "http://x?y=z" },
    { key: "a", value: null },
  ];
  await put("t", [
    { key: "k", value: "v", headers },
    { key: "j", value: "" },
  ]);
  const contents = async (topic) =>
    (await lines(`consume ${topic} -e --json`)).map((line) => ({ ...JSON.parse(line), topic: "", timestamp: 0 }));
  for (const [copy, output, input] of [
    ["json", "--json", "--json"],
    ["fields", "--print headers,key,value", "--headers --key-separator \t --null null"],
    ["template", String.raw`-f %h\t%k|%s\n`, "--kcat-headers --key-separator | --null NULL"],
  ]) {
    await create(copy, 1);
    await lines(`produce ${copy} ${input}`, { input: (await odradek(`consume t -e ${output}`)).stdout });
    expect(await contents(copy)).toEqual(await contents("t"));
  }
});

test("consume reads the headers that it does not print but needs: for a filter, and to notice a schema", async () => {
  const { create, put, lines, odradek } = await recordCommands();
  await create("t", 1);
  await put("t", [
    { value: "plain", headers: [{ key: "a", value: "1" }] },
    { value: "named", headers: [{ key: "__value_schema_id", value: { base64: "AAAAAAc=" } }] },
  ]);
  expect(await lines("consume t -e --filter header.a=1")).toEqual(["plain"]);
  expect((await odradek("consume t -e")).stderr).toContain("seems to need a schema registry");
});

test.each([-1, 0, 2n ** 62n])("produce takes back a downloaded record with the timestamp %s", (timestamp) => {
  const record = {
    partition: 1,
    timestamp,
    key: null,
    value: Buffer.of(0xff),
    headers: [{ key: "h", value: Buffer.of(0) }],
  };
  expect(parseJsonLine(Buffer.from(jsonLines([{ topic: "t", offset: 0, ...record }])), 1, {})).toEqual(record);
});

test("consume looks for a registry in a client file, and needs a usable one only with --decode", async () => {
  const { create, lines, odradek, host } = await recordCommands();
  await create("t", 1);
  await lines("produce t", { input: "a\n" });
  writeFileSync(host.disk, "/client", Buffer.from("schema.registry.url=mock://app\n"));
  const command = "consume t -e --command-config /client";
  const stderr = expect.stringContaining("/client:1: schema.registry.url: expected one URL");
  expect(await odradek(command)).toMatchObject({ code: 0, stdout: "a\n", stderr });
  expect(await odradek(`${command} --decode`)).toMatchObject({ stdout: "", stderr });
  expect(await odradek(`${command} --raw`)).toMatchObject({
    stdout: "a\n",
    stderr: expect.not.stringContaining("registry"),
  });
});
