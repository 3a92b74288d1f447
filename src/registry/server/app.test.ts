// @tier gate
import { describe, expect, test } from "vitest";
import { avroRecord } from "../../../test/support/registry/schemas.ts";
import { compacted, serve, stored, storedSchema as schema } from "../../../test/support/registry/server.ts";
import { BODY_BYTES_MAX } from "./input.ts";

const [A1, A2, B] = [avroRecord("A", ["x"]), avroRecord("A", ["x", "y"]), avroRecord("B")];
const containing = (text: string): unknown => expect.stringContaining(text);
const guid: unknown = expect.stringMatching(/^[\da-f-]{36}$/);

describe("subjects and versions", () => {
  test("a schema has one id in all subjects, whatever its layout", async () => {
    const { call, register } = await serve();
    expect(await register("a", A1)).toEqual({ id: 1 });
    expect(await register("a", JSON.stringify(JSON.parse(A1), undefined, 2))).toEqual({ id: 1 });
    expect(await register("a", A2)).toEqual({ id: 2 });
    expect(await register("dir/b 100%.proto", A1)).toEqual({ id: 1 });
    expect(await call("GET /subjects")).toEqual(["a", "dir/b 100%.proto"]);
    expect(await call("GET /subjects?subjectPrefix=dir")).toEqual(["dir/b 100%.proto"]);
    expect(await call("GET /subjects?offset=0&limit=1")).toEqual(["a"]);
    expect(await call("GET /subjects/a/versions/")).toEqual([1, 2]);
    expect(await call("GET /subjects/a/versions/latest")).toEqual({
      subject: "a",
      version: 2,
      id: 2,
      guid,
      schema: A2,
    });
    expect(await call("GET /subjects/:.:a/versions/1/schema")).toEqual(JSON.parse(A1));
    expect(await call("POST /subjects/a", { schema: ` ${A1}` })).toMatchObject({ version: 1, id: 1 });
    expect(await call("GET /schemas/ids/2")).toEqual({ guid, schema: A2 });
    expect(await call("GET /schemas/ids/1/subjects")).toEqual(["a", "dir/b 100%.proto"]);
    expect(await call("GET /schemas/ids/2/versions")).toEqual([{ subject: "a", version: 2 }]);
    expect(await call("GET /schemas?latestOnly=True")).toMatchObject([{ id: 2 }, { id: 1 }]);
  });

  test("a registration returns the version and the stored schema, also when it is repeated", async () => {
    const { call, register } = await serve();
    await register("other", B);
    const body = { schemaType: "JSON", schema: '{ "type": "string" }' };
    const expected = { id: 2, version: 1, guid, schemaType: "JSON", schema: '{"type":"string"}' };
    expect(await call("POST /subjects/a/versions", body)).toEqual(expected);
    expect(await call("POST /subjects/a/versions", body)).toEqual(expected);
  });

  test("an invalid Avro default is refused only with normalization", async () => {
    const { call, register } = await serve();
    const loose = (text: string): string => text.replace('"default":0', '"default":null');
    expect(await register("a", loose(A1))).toEqual({ id: 1 });
    expect(await register("a", loose(A2))).toEqual({ id: 2 });
    expect(await call("POST /subjects/b/versions?normalize=true", { schema: loose(A1) })).toBe("error 42201");
    await call("PUT /config/b", { normalize: true });
    expect(await register("b", loose(A1))).toBe("error 42201");
  });

  test("what does not exist has Confluent's error codes", async () => {
    const { call, register } = await serve();
    await register("a", A1);
    const lines = {
      "GET /subjects/b/versions": 40401,
      "GET /subjects/b/versions/1": 40401,
      "GET /subjects/a/versions/2": 40402,
      "GET /subjects/a/versions/0": 42202,
      "GET /subjects/a/versions/x": 42202,
      "GET /schemas/ids/9": 40403,
      "GET /schemas/ids/1e0": 40403,
      "GET /config/a": 40408,
      "GET /mode/a": 40409,
      "GET /subjects/:.other:a/versions": 40401,
      "GET /subjects/:.__GLOBAL:a/versions": 42208,
      "GET /subjects/a%0A/versions": 42208,
      "GET /subjects?deleted=maybe": 400,
      "GET /nothing": 404,
    };
    for (const [line, code] of Object.entries(lines)) expect([line, await call(line)]).toEqual([line, `error ${code}`]);
    expect(await call("POST /subjects/a", { schema: B })).toBe("error 40403");
    expect(await call("POST /subjects/b", { schema: B })).toBe("error 40401");
  });

  test("normalizes on request, or by the config", async () => {
    const { call, register } = await serve();
    const [first, second] = ['{"p":1,"q":2}', '{"q":2,"p":1}'];
    const json = { schemaType: "JSON" };
    expect(await register("a", second, json)).toEqual({ id: 1 });
    expect(await call("POST /subjects/a", { schema: first, ...json })).toBe("error 40403");
    expect(await call("POST /subjects/a?normalize=true", { schema: first, ...json })).toMatchObject({ id: 1 });
    await call("PUT /config", { normalize: true });
    expect(await register("a", first, json)).toEqual({ id: 1 });
  });

  test("metadata is part of a schema, and is inherited", async () => {
    const { call, register } = await serve();
    await register("a", A1);
    expect(await register("a", A1, { metadata: { properties: { owner: "x" }, tags: null } })).toEqual({ id: 2 });
    expect(await register("a", A2)).toEqual({ id: 3 });
    expect(await call("GET /subjects/a/metadata?key=owner&value=x")).toMatchObject({ version: 3 });
    expect(await call("GET /subjects/a/metadata?key=owner&value=y")).toBe("error 40403");
    expect(await register("b", B, { ruleSet: { domainRules: [{ name: "r" }] } })).toBe("error 42210");
  });
});

test("compatibility follows the subject's level, or else the registry's", async () => {
  const { api, call, register } = await serve();
  const required = avroRecord("A", ["x", "y"], false);
  expect(await call("POST /compatibility/subjects/a/versions/latest", { schema: A1 })).toEqual({ is_compatible: true });
  await register("a", A1);
  expect(await api("POST /subjects/a/versions", { schema: required })).toMatchObject({
    status: 409,
    body: { error_code: 409, message: containing("MISSING_DEFAULT") },
  });
  await register("a", A2);
  const check = (path: string) => call(`POST /compatibility/subjects/a/versions${path}`, { schema: required });
  expect(await check("")).toEqual({ is_compatible: true });
  expect(await check("/1?verbose=true")).toEqual({ is_compatible: false, messages: [containing("y")] });
  expect(await check("/7")).toBe("error 40402");
  expect(await call("PUT /config", { compatibility: "backward_transitive" })).toEqual({
    compatibility: "BACKWARD_TRANSITIVE",
  });
  expect(await check("")).toEqual({ is_compatible: false });
  expect(await check("/latest")).toEqual({ is_compatible: true });
  expect(await call("GET /config/a?defaultToGlobal=true")).toEqual({ compatibilityLevel: "BACKWARD_TRANSITIVE" });
  await call("PUT /config/a", { compatibility: "NONE" });
  expect(await register("a", '"string"')).toEqual({ id: 3 });
  expect(await call("DELETE /config/a")).toEqual({ compatibilityLevel: "NONE" });
  await call("DELETE /config");
  expect(await call("GET /config")).toEqual({ compatibilityLevel: "BACKWARD" });
  expect(await call("PUT /config", { compatibility: "SIDEWAYS" })).toBe("error 42203");
  expect(await call("PUT /config", { validateRules: true })).toBe("error 422");
});

describe("deletion", () => {
  test("is soft first, and keeps the id readable until it is permanent", async () => {
    const { call, register } = await serve();
    await register("a", A1);
    await register("a", A2);
    await call("PUT /config/a", { compatibility: "FULL" });
    expect(await call("DELETE /subjects/a/versions/2?permanent=true")).toBe("error 40407");
    expect(await call("DELETE /subjects/a/versions/latest")).toBe(2);
    expect(await call("DELETE /subjects/a/versions/2")).toBe("error 40406");
    expect(await call("GET /subjects/a/versions/2")).toBe("error 40402");
    expect(await call("GET /subjects/a/versions?deleted=true")).toEqual([1, 2]);
    expect(await call("POST /subjects/a?deleted=true", { schema: A2 })).toMatchObject({ version: 2, deleted: true });
    expect(await register("a", A2)).toEqual({ id: 2 });
    expect(await call("DELETE /subjects/a?permanent=true")).toBe("error 40405");
    expect(await call("DELETE /subjects/a")).toEqual([1, 3]);
    expect(await call("DELETE /subjects/a")).toBe("error 40404");
    expect([await call("GET /subjects"), await call("GET /subjects?deletedOnly=true")]).toEqual([[], ["a"]]);
    expect(await call("GET /config/a")).toBe("error 40408");
    expect(await call("GET /schemas/ids/2")).toEqual({ guid, schema: A2 });
    expect(await call("DELETE /subjects/a?permanent=true")).toEqual([1, 2, 3]);
    expect(await call("GET /schemas/ids/2")).toBe("error 40403");
  });

  test("frees no id, even after compaction", async () => {
    const before = await serve();
    await before.register("a", A1);
    await before.call("DELETE /subjects/a");
    await before.call("DELETE /subjects/a?permanent=true");
    const after = await serve(compacted([...before.topic, { key: '{"keytype":"NOOP","magic":0}', value: null }]));
    expect(await after.register("a", B)).toEqual({ id: 2 });
    expect(await (await serve(compacted(after.topic))).call("GET /subjects/a/versions")).toEqual([1]);
  });

  test("spares what is referenced", async () => {
    const { api, call, register } = await serve();
    const user = JSON.stringify({ type: "record", name: "U", fields: [{ name: "b", type: "B" }] });
    const references = [{ name: "B", subject: "b", version: -1 }];
    expect((await api("POST /subjects/u/versions", { schema: user, references })).body).toEqual({
      error_code: 42201,
      message: containing("reference 'B'"),
    });
    await register("b", B);
    expect(await register("u", user)).toBe("error 42201");
    expect(await register("u", user, { references })).toEqual({ id: 2 });
    expect(await call("GET /schemas/ids/2")).toMatchObject({ references: [{ name: "B", subject: "b", version: 1 }] });
    expect(await call("GET /subjects/b/versions/1/referencedby")).toEqual([2]);
    expect(await call("DELETE /subjects/b")).toBe("error 42206");
    await call("DELETE /subjects/u");
    expect(await call("DELETE /subjects/b/versions/1")).toBe(1);
    expect(await call("DELETE /subjects/b?permanent=true")).toBe("error 42206");
  });
});

test("modes: READONLY changes nothing, and IMPORT keeps ids but overwrites none", async () => {
  const { call, register } = await serve();
  await register("a", A1);
  expect(await register("b", B, { id: 50 })).toBe("error 42205");
  expect(await call("PUT /mode", { mode: "IMPORT" })).toBe("error 42205");
  expect(await call("PUT /mode/b", { mode: "IMPORT" })).toEqual({ mode: "IMPORT" });
  expect(await register("b", B)).toBe("error 42205");
  expect(await register("b", B, { id: 1 })).toBe("error 42205");
  expect(await register("b", B, { id: 50, version: 7 })).toEqual({ id: 50 });
  expect(await register("b", B, { id: 50, version: 7 })).toEqual({ id: 50 });
  expect(await register("b", A2, { id: 51, version: 7 })).toBe("error 42205");
  expect(await register("b", ` ${A1}`, { id: 1, version: 3 })).toEqual({ id: 1 });
  expect(await call("GET /subjects/b/versions")).toEqual([3, 7]);
  expect(await call("DELETE /mode/b")).toEqual({ mode: "IMPORT" });
  expect(await register("a", A2)).toEqual({ id: 51 });
  await call("PUT /mode", { mode: "READONLY" });
  expect(await register("a", A2)).toEqual({ id: 51 });
  for (const line of [
    "POST /subjects/c/versions",
    "DELETE /subjects/a",
    "DELETE /subjects/a/versions/1",
    "DELETE /config",
  ])
    expect([line, await call(line, line.startsWith("POST") ? { schema: B } : undefined)]).toEqual([
      line,
      "error 42205",
    ]);
  await call("PUT /mode/c", { mode: "READWRITE" });
  expect(await register("c", B)).toEqual({ id: 50 });
  await call("PUT /mode", { mode: "READONLY_OVERRIDE" });
  expect(await call("GET /mode/c")).toEqual({ mode: "READONLY_OVERRIDE" });
  expect(await call("PUT /mode", { mode: "OPEN" })).toBe("error 42204");
});

test("IMPORT removes soft-deleted versions, unless it is forced or they are referenced", async () => {
  const { call, register, topic } = await serve();
  await register("b", B);
  await register("u", '["B"]', { references: [{ name: "B", subject: "b", version: 1 }] });
  for (const subject of ["u", "b"]) await call(`DELETE /subjects/${subject}`);
  expect(await call("PUT /mode/b", { mode: "IMPORT" })).toBe("error 42206");
  await call("PUT /mode/b?force=true", { mode: "IMPORT" });
  expect(await call("GET /subjects?deleted=true")).toEqual(["b", "u"]);
  await call("PUT /mode", { mode: "IMPORT" });
  expect(await register("b", A1, { id: 500, version: 1 })).toEqual({ id: 500 });
  expect(await (await serve(compacted(topic))).call("GET /schemas?deleted=true")).toMatchObject([{ id: 500 }]);
});

test("after the highest id, the error says how to go on", async () => {
  const { api, call, register } = await serve();
  await call("PUT /mode/a", { mode: "IMPORT" });
  await register("a", A1, { id: 2 ** 31 - 1 });
  expect((await api("POST /subjects/b/versions", { schema: B })).body).toEqual({
    error_code: 42205,
    message: containing("IMPORT"),
  });
  await call("PUT /mode/b", { mode: "IMPORT" });
  expect(await register("b", B, { id: 5 })).toEqual({ id: 5 });
});

describe("the records of the topic", () => {
  test("are written in Confluent's format", async () => {
    const { call, register, topic } = await serve();
    await register("a", '"int"');
    await call("PUT /config", { compatibility: "FULL" });
    await call("PUT /mode/a", { mode: "READWRITE" });
    await call("DELETE /subjects/a");
    await call("DELETE /subjects/a?permanent=true");
    expect(topic.filter(({ key }) => !key.includes("NOOP")).map(({ key, value }) => `${key} ${value}`)).toEqual([
      '{"keytype":"SCHEMA","subject":"a","version":1,"magic":1} ' +
        String.raw`{"subject":"a","version":1,"id":1,"schema":"\"int\"","deleted":false}`,
      '{"keytype":"CONFIG","magic":0} {"compatibilityLevel":"FULL"}',
      '{"keytype":"MODE","subject":"a","magic":0} {"subject":"a","mode":"READWRITE"}',
      '{"keytype":"DELETE_SUBJECT","subject":"a","magic":0} {"subject":"a","version":1}',
      '{"keytype":"MODE","subject":"a","magic":0} null',
      '{"keytype":"SCHEMA","subject":"a","version":1,"magic":1} null',
    ]);
  });

  test("of another registry are served, whatever their spelling", async () => {
    const spaced = JSON.stringify(JSON.parse(A1), undefined, 1);
    const ruleSet = { domainRules: [{ name: "encrypt" }] };
    const { call, register, ignored, topic } = await serve([
      stored({ keytype: "NOOP", magic: 0 }, null),
      stored({ subject: "old", version: 1, magic: 0, keytype: "SCHEMA" }, { id: 21, schema: B }),
      schema("a", 1, 22, spaced, { ruleSet, guid: "g", deleted: false }),
      schema("clash", 1, 22, B),
      schema(":.other:a", 1, 99, B),
      schema("cleared", 1, 23, A2, { deleted: true }),
      stored({ keytype: "CLEAR_SUBJECT", subject: "cleared", magic: 0 }, { subject: "cleared" }),
      stored({ keytype: "CONFIG", subject: null, magic: 0 }, { compatibilityLevel: "FULL", validateFields: true }),
      { key: "junk", value: "" },
    ]);
    expect(ignored).toEqual(["3 its id belongs to another schema", "8 it is not JSON"]);
    expect(await call("GET /subjects?deleted=true")).toEqual([":.other:a", "a", "old"]);
    expect(await register("a", A1)).toEqual({ id: 22 });
    expect(await register("a", A2)).toEqual({ id: 24 });
    expect(await call("GET /schemas/ids/24")).toEqual({ guid, schema: A2, ruleSet });
    await call("PUT /config", { compatibility: "NONE" });
    await call("DELETE /subjects/old");
    await call("DELETE /subjects/old?permanent=true");
    const later = await serve(compacted(topic));
    expect(await later.call("GET /subjects?deleted=true")).toEqual([":.other:a", "a"]);
    expect(await later.call("GET /config")).toEqual({ compatibilityLevel: "NONE", validateFields: true });
  });

  test("keep their id and version although they can't be served", async () => {
    const { call, register } = await serve([schema("x", 1, 4, "<xs/>", { schemaType: "XML" })]);
    expect(await call("POST /subjects/x/versions", { schema: B })).toMatchObject({ id: 5, version: 2 });
    await call("PUT /mode/i", { mode: "IMPORT" });
    expect(await register("i", A1, { id: 4 })).toBe("error 42205");
  });

  test("may name the default context", async () => {
    const references = [{ name: "B", subject: ":.:b", version: 1 }];
    const { call, topic } = await serve([schema(":.:b", 1, 1, B), schema("u", 1, 2, '["B"]', { references })]);
    expect(await call("GET /subjects/b/versions/1/referencedby")).toEqual([2]);
    expect(await call("DELETE /subjects/b")).toBe("error 42206");
    for (const path of ["u", "u?permanent=true", "b", "b?permanent=true"]) await call(`DELETE /subjects/${path}`);
    expect(await (await serve(compacted(topic))).call("GET /subjects?deleted=true")).toEqual([]);
  });

  test("of the global context give the settings that the registry lacks", async () => {
    const subject = ":.__GLOBAL:";
    const { call, register } = await serve([
      stored({ keytype: "CONFIG", subject, magic: 0 }, { subject, compatibilityLevel: "FULL_TRANSITIVE" }),
      stored({ keytype: "MODE", subject, magic: 0 }, { subject, mode: "READONLY" }),
    ]);
    expect(await call("GET /config")).toEqual({ compatibilityLevel: "FULL_TRANSITIVE" });
    expect(await register("a", A1)).toBe("error 42205");
    await call("PUT /mode", { mode: "READWRITE" });
    expect(await register("a", A1)).toEqual({ id: 1 });
  });

  test("may hold a cycle of references, which a new schema can't use", async () => {
    const refer = (name: string) => ({ references: [{ name, subject: name, version: 1 }] });
    const { api } = await serve([schema("A", 1, 1, A1, refer("B")), schema("B", 1, 2, B, refer("A"))]);
    expect(await api("POST /subjects/c/versions", { schema: '["A"]', ...refer("A") })).toMatchObject({
      status: 422,
      body: { message: containing("cycle") },
    });
  });
});

test("bad input gets a 4xx that names the place, and changes nothing", async () => {
  const { api, topic } = await serve();
  const deep = (depth: number): string => "[".repeat(depth) + "]".repeat(depth);
  const cases: (readonly [body: unknown, code: number, message: string])[] = [
    [Buffer.from("{"), 400, "not JSON"],
    [Buffer.alloc(BODY_BYTES_MAX + 1, " "), 413, "4 MiB"],
    [[], 42201, "body"],
    [{ schema: {} }, 42201, "schema: expected the schema as a string"],
    [{ schema: A1, schemaType: "XML" }, 42201, "schemaType"],
    [{ schema: A1, references: [{ name: "x" }] }, 42201, "references.0.subject"],
    [{ schema: A1, id: 2 ** 31 }, 42201, "id"],
    [Buffer.from(`{"schema":"","metadata":${deep(100_000)}}`), 42201, "metadata"],
    [{ schema: " ".repeat(2 ** 20) + A1 }, 42209, "1 MiB"],
    [{ schema: deep(5000) }, 42201, "Invalid schema"],
    [{ schema: A1.replace('"int"', '"integer"') }, 42201, "integer"],
  ];
  for (const [body, code, message] of cases)
    expect((await api("POST /subjects/a/versions", body)).body).toEqual({
      error_code: code,
      message: containing(message),
    });
  expect(topic).toEqual([]);
  const withMark = Buffer.from(`\ufeff${JSON.stringify({ schema: A1 })}`);
  expect((await api("POST /subjects/a/versions", withMark)).body).toEqual({ id: 1, version: 1, guid, schema: A1 });
});

test("refuses web pages, unknown host names, and writes that anonymous users may not make", async () => {
  const { api, call, register } = await serve([], { anonymous: "read" });
  const status = async (headers: Record<string, string>) => (await api("GET /subjects", undefined, { headers })).status;
  expect(await status({ origin: "https://example.com" })).toBe(403);
  expect(await status({ host: "example.com" })).toBe(403);
  expect(await status({ host: "registry:8081" })).toBe(200);
  expect(await register("a", A1)).toBe("error 40301");
  for (const line of [
    "DELETE /subjects/a",
    "DELETE /subjects/a/versions/1",
    "PUT /config",
    "DELETE /config/a",
    "PUT /mode/a",
  ])
    expect([line, await call(line)]).toEqual([line, "error 40301"]);
  expect(await call("POST /compatibility/subjects/a/versions", { schema: A1 })).toEqual({ is_compatible: true });
});
