import { Command } from "commander";
import { expect, test } from "vitest";
import { PrintedIo } from "../../../../test/support/commands/admin-io.ts";
import { avroRecord } from "../../../../test/support/registry/schemas.ts";
import { serve } from "../../../../test/support/registry/server.ts";
import { realHost } from "../../../host/real/host.ts";
import { addSchemas } from "./schemas.ts";

async function setUp() {
  const { url, register } = await serve();
  for (const names of [["x"], ["x", "y"]]) await register("a", avroRecord("A", names));
  const schemas = async (line: string) => {
    const io = new PrintedIo(realHost({ logLevel: "silent" }));
    const program = new Command().exitOverride().configureOutput({ writeErr: io.err });
    addSchemas(program, "/nowhere", async (command) => void (await command(io)));
    await program.parseAsync(["schemas", ...line.split(" "), "--registry", url], { from: "user" });
    return [io.stdout, io.stderr];
  };
  return { schemas, notice: `registry: ${url}\n` };
}

test("deletes a version or a subject, and names the registry", async () => {
  const { schemas, notice } = await setUp();
  await expect(schemas("delete a ")).rejects.toThrow("the version must be");
  expect(await schemas("delete a latest")).toEqual(["soft-deleted version 2 of a\n", notice]);
  await expect(schemas("delete a 2")).rejects.toThrow("add --permanent");
  expect(await schemas("delete a --permanent --json")).toEqual([
    '{"subject":"a","versions":[1,2],"permanent":true}\n',
    notice,
  ]);
  await expect(schemas("delete a")).rejects.toMatchObject({ status: 404 });
});

test("shows, sets and unsets compatibility", async () => {
  const { schemas, notice } = await setUp();
  expect(await schemas("compatibility")).toEqual(["BACKWARD\n", ""]);
  await expect(schemas("compatibility --set NONE")).rejects.toThrow("give --global");
  await expect(schemas("compatibility a --set FUL")).rejects.toThrow("expected one of");
  expect(await schemas("compatibility --global --set full")).toEqual(["FULL\n", notice]);
  expect(await schemas("compatibility a --set NONE")).toEqual(["NONE\n", notice]);
  expect(await schemas("compatibility a --unset")).toEqual(["FULL (inherited)\n", notice]);
  await expect(schemas("compatibility b")).rejects.toMatchObject({ status: 404 });
  expect(await schemas("compatibility b --set NONE")).toEqual([
    "NONE\n",
    `${notice}warning: subject b has no schemas yet\n`,
  ]);
  expect(await schemas("compatibility b --json")).toEqual([
    '{"subject":"b","compatibility":"NONE","inherited":false}\n',
    "",
  ]);
});
