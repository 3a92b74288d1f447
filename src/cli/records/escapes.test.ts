import { expect, test } from "vitest";
import { simulatedCommands } from "../../../test/support/commands/simulated-commands.ts";

const STORED = '{"name": "\\u738b"}';
const SHOWN = '{"name": "王"}';

test("consume finds escaped text, and prints its characters only with --unescape", async () => {
  const { succeed } = await simulatedCommands();
  const consume = async (flags: string) =>
    Buffer.from(await succeed(`consume t --to-end ${flags}`), "latin1").toString();
  const binary = { base64: Buffer.from(`${STORED}\xff`, "latin1").toString("base64") };
  await succeed("topics create t -p 1");
  await succeed(
    "produce t --json",
    JSON.stringify({ key: binary, value: STORED, headers: [{ key: "h", value: STORED }] }),
  );
  for (const filter of ["value~王", "value.name=王", "header.h~王", "value~u738b"])
    expect(await consume(`--readable --filter ${filter}`)).toBe(`${STORED}\n`);
  expect(await consume("--filter value!~王")).toBe("");
  expect(await consume("--unescape")).toBe(`${SHOWN}\n`);
  expect(await consume("--unescape -f %S,%s,%h")).toBe(`${STORED.length},${SHOWN},h=${SHOWN}`);
  expect(JSON.parse(await consume("--unescape --json"))).toMatchObject({
    key: binary,
    value: SHOWN,
    headers: [{ value: SHOWN }],
  });
});
