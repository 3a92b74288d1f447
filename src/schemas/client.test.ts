import { expect, test } from "vitest";
import { avroRecord } from "../../test/support/registry/schemas.ts";
import { serve } from "../../test/support/registry/server.ts";
import { sendHttp } from "../host/real/http/http-request.ts";
import { RegistryClient } from "./client.ts";

async function withThreeVersions() {
  const { url, call, register } = await serve();
  for (const names of [["x"], ["x", "y"], ["x", "y", "z"]]) await register("a", avroRecord("A", names));
  return { call, client: new RegistryClient({ url }, sendHttp) };
}

test("a permanent deletion removes what is live or soft-deleted, and nothing else", async () => {
  const { call, client } = await withThreeVersions();
  expect(await client.deleteVersion("a", 3)).toBe(3);
  expect(await client.deleteVersion("a", "latest", { permanent: true })).toBe(2);
  expect(await call("GET /subjects/a/versions?deletedAsNegative=true")).toEqual([1, -3]);
  expect(await client.deleteSubject("a")).toEqual([1]);
  expect(await client.byId(1)).toMatchObject({ schemaType: "AVRO" });
  expect(await client.deleteSubject("a", { permanent: true })).toEqual([1, 3]);
  await expect(client.deleteSubject("a", { permanent: true })).rejects.toMatchObject({ status: 404 });
});

test("a subject inherits the registry's level unless it has its own", async () => {
  const { call, client } = await withThreeVersions();
  const levels = async () => [await client.level(), await client.level("a"), await client.ownLevel("a")];
  await client.setLevel(undefined, "FULL");
  await client.setLevel("a", "NONE");
  expect(await levels()).toEqual(["FULL", "NONE", "NONE"]);
  await client.unsetLevel("a");
  await client.unsetLevel("a");
  expect(await levels()).toEqual(["FULL", "FULL", undefined]);
  await client.unsetLevel(undefined);
  await call("PUT /config/a", { compatibility: "NONE", normalize: true });
  await client.unsetLevel("a");
  expect(await call("GET /config/a")).toEqual({ compatibilityLevel: "BACKWARD", normalize: true });
});

test.each(["", ".", ".."])("the subject %j changes nothing", async (subject) => {
  const { client } = await withThreeVersions();
  await expect(client.setLevel(subject, "NONE")).rejects.toThrow("is not the name of a subject");
  await expect(client.deleteSubject(subject)).rejects.toThrow("is not the name of a subject");
  expect(await client.level()).toBe("BACKWARD");
});
