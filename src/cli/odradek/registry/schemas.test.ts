// @tier release
import { once } from "node:events";
import { createServer } from "node:http";
import { Command } from "commander";
import { expect, onTestFinished, test } from "vitest";
import { PrintedIo } from "../../../../test/support/commands/admin-io.ts";
import { avroRecord } from "../../../../test/support/registry/schemas.ts";
import { serve } from "../../../../test/support/registry/server.ts";
import { realHost } from "../../../host/real/host.ts";
import { addSchemas } from "./schemas.ts";

async function setUp() {
  const { url, register } = await serve();
  for (const names of [["x"], ["x", "y"]]) await register("a", avroRecord("A", names));
  const schemas = async (line: string, registry = url) => {
    const io = new PrintedIo(realHost({ logLevel: "silent" }));
    const program = new Command().exitOverride().configureOutput({ writeErr: io.err });
    addSchemas(program, "/nowhere", async (command) => void (await command(io)));
    await program.parseAsync(["schemas", ...line.split(" "), "--registry", registry], { from: "user" });
    return [io.stdout, io.stderr];
  };
  return { schemas, url, notice: `registry: ${url}\n` };
}

test("deletes a version or a subject, and names the registry", async () => {
  const { schemas, notice } = await setUp();
  await expect(schemas("delete a ")).rejects.toThrow("the version must be");
  expect(await schemas("delete a latest --dry-run")).toEqual(["would soft-delete version 2 of a\n", notice]);
  expect(await schemas("delete a latest")).toEqual(["soft-deleted version 2 of a\n", notice]);
  await expect(schemas("delete a 2")).rejects.toThrow("add --permanent");
  expect(await schemas("delete a --permanent --dry-run")).toEqual([
    "would permanently delete versions 1, 2 of a\n",
    notice,
  ]);
  expect(await schemas("delete a --permanent --json")).toEqual([
    '{"subject":"a","versions":[1,2],"permanent":true}\n',
    notice,
  ]);
  await expect(schemas("delete a")).rejects.toMatchObject({ status: 404 });
});

test("uses the first registry of a list that serves, and names each if none does", async () => {
  const { schemas, url } = await setUp();
  const failing = createServer((request) => request.socket.destroy()).listen(0, "127.0.0.1");
  onTestFinished(() => void failing.close());
  await once(failing, "listening");
  const down = `http://127.0.0.1:${failing.address().port}`;
  expect(await schemas("list", `${down},${url}`)).toEqual(await schemas("list"));
  await expect(schemas("show none", `${url},${down}`)).rejects.toMatchObject({ status: 404 });
  await expect(schemas("list", `${down}/one,${down}/two`)).rejects.toThrow(/one: .*two: /);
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
