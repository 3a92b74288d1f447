// @tier gate
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { avroRecord, inlineSchemaWork } from "../../test/support/registry/schemas.ts";
import { compacted, serve, stored, storedSchema } from "../../test/support/registry/server.ts";
import { realHost } from "../host/real/host.ts";
import { sendHttp } from "../host/real/http/http-request.ts";
import { RegistryClient } from "../schemas/client.ts";
import { framed, RecordDecoder } from "../schemas/record-decoder.ts";

const [INT, LONG, STRING] = ['"int"', '"long"', '"string"'];
const STRING_GUID = "095d71cf-1255-6b9d-5e33-0ad575b3df5d";
const [PROTOBUF, JSON_TYPE] = [{ schemaType: "PROTOBUF" }, { schemaType: "JSON" }];
const refer = (name: string, subject: string) => ({ references: [{ name, subject, version: 1 }] });
const properties = (all: object) => ({ metadata: { properties: all } });
const using = (type: string): string => `{"type":"record","name":"U","fields":[{"name":"b","type":${type}}]}`;

test("a topic that release bc76ada wrote serves every id and look-up as that release did", async () => {
  // Its records, and then its responses. Many of the schemas were distinct then, and are the same now.
  const lines = readFileSync(new URL("../../test/support/registry/bc76ada.jsonl", import.meta.url), "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  const { call, topic } = await serve(lines.filter((one) => "key" in one));
  const written = topic.length;
  const exchanges = lines.filter((one) => "line" in one);
  expect(exchanges.length).toBeGreaterThan(50);
  for (const { line, body, reply } of exchanges) {
    expect({ line, body, reply: await call(line, body) }).toMatchObject({ line, body, reply });
    if (body === undefined || reply.deleted) continue;
    expect(await call(line.replace("?", "/versions?"), body)).toMatchObject({ id: reply.id, version: reply.version });
  }
  expect(topic).toHaveLength(written);
});

describe("identity", () => {
  test("a schema is found with its referenced types written out", async () => {
    const { call, register } = await serve();
    await register("b", avroRecord("B"));
    await register("u", using('"B"'), refer("B", "b"));
    expect(await register("u", using(avroRecord("B")))).toEqual({ id: 2 });
    expect(await call("POST /subjects/u", { schema: using(avroRecord("B", ["x"])) })).toBe("error 40403");
    expect(await call("GET /schemas/ids/2/schema?format=resolved")).toEqual(JSON.parse(using(avroRecord("B"))));
  });

  test("a descriptor finds a schema that was stored without its custom options, and a text does not", async () => {
    const { call, register } = await serve();
    const pii =
      'import "google/protobuf/descriptor.proto"; extend google.protobuf.FieldOptions { optional bool pii = 50001; }';
    const user = (options: string): string =>
      `import "pii.proto"; message User { optional string mail = 1 ${options}; }`;
    const more = { ...PROTOBUF, ...refer("pii.proto", "pii") };
    await register("pii", pii, PROTOBUF);
    await register("plain", user(""), more);
    const { schema } = (await call("POST /subjects/marked/versions?format=serialized", {
      schema: user("[(pii) = true]"),
      ...more,
    })) as { schema: string };
    expect(await call("POST /subjects/plain", { schema, ...more })).toMatchObject({ id: 2 });
    expect(await call("POST /subjects/marked", { schema, ...more })).toMatchObject({ id: 3 });
    expect(await call("POST /subjects/plain", { schema: user("[(pii) = true]"), ...more })).toBe("error 40403");
    expect(await call("GET /schemas/ids/3?format=ignore_extensions")).toMatchObject({
      schema: expect.stringContaining("mail = 1;"),
    });
  });

  test("a writer never gets a version with other message indexes than its own", async () => {
    const { api, call, register } = await serve();
    const schema = `syntax = "proto3"; message A { repeated mEntry m = 1;
      message mEntry { option map_entry = true; string key = 1; string value = 2; } message N {} }`;
    const counted = (await call("POST /subjects/a/versions", { schema, ...PROTOBUF })) as { schema: string };
    const body = { schema: counted.schema, ...PROTOBUF };
    expect(await call("POST /subjects/a?normalize=true", body)).toBe("error 40403");
    expect((await api("POST /subjects/a?normalize=true", body)).body.message).toContain(
      "register the .proto file once",
    );
    await register("a", 'syntax = "proto3"; message A { map<string, string> m = 1; message N {} }', PROTOBUF);
    expect(await call("POST /subjects/a?normalize=true", body)).toMatchObject({ id: 2 });
    await call("PUT /config", { normalize: true });
    expect(await call("POST /subjects/a?normalize=false", { schema, ...PROTOBUF })).toMatchObject({ id: 1 });
  });

  test("a normalized version keeps the index of a map's entry, with a message that every writer counts", async () => {
    const { call, register } = await serve();
    const schema = `syntax = "proto3"; message A { repeated .A.MEntry m = 1;
      message MEntry { option map_entry = true; string key = 1; string value = 2; } message N {} }`;
    await call("PUT /config", { normalize: true, compatibility: "FULL" });
    await register("a", schema, PROTOBUF);
    expect(await call("GET /subjects/a/versions/latest")).toMatchObject({
      schema: expect.stringMatching(/map<string, string> m = 1;\s+message MEntry_IndexPlaceholder {}\s+message N {}/),
    });
    const body = { schema, ...PROTOBUF };
    expect(await call("POST /subjects/a", body)).toMatchObject({ id: 1 });
    expect(await call("POST /subjects/a?normalize=true", body)).toBe("error 40403");
    await register("a", 'syntax = "proto3"; message A { map<string, string> m = 1; message N {} }', PROTOBUF);
    expect(await call("POST /subjects/a?normalize=true", body)).toMatchObject({ id: 2 });
    await call("PUT /config", { normalize: false });
    expect(await call("POST /subjects/a", body)).toMatchObject({ id: 1 });
  });

  test("an Avro type that is reached in two versions is the first one depth-first, and matches nothing inline", async () => {
    const { call, register } = await serve();
    const [first, second] = [avroRecord("B", ["x"]), avroRecord("B", ["x", "y"])];
    const order = (user: string): string =>
      `{"type":"record","name":"O","fields":[{"name":"u","type":${user}},{"name":"b","type":"B"}]}`;
    for (const text of [first, second]) await register("b", text);
    await register("u", using('"B"'), refer("B", "b"));
    const references = [...refer("U", "u").references, { name: "B", subject: "b", version: 2 }];
    expect(await register("o", order('"U"'), { references })).toEqual({ id: 4 });
    expect(await call("GET /schemas/ids/4/schema?format=resolved")).toEqual(JSON.parse(order(using(first))));
    for (const text of [first, second])
      expect(await call("POST /subjects/o", { schema: order(using(text)) })).toBe("error 40403");
    expect(await call("POST /subjects/o", { schema: ` ${order('"U"')}`, references })).toMatchObject({ id: 4 });
  });

  test.each([
    ['{"type":"array","name":"lines","namespace":"x","items":"int"}', '{"type":"array","items":"int"}'],
    ['{"type":"string","name":"s","size":10,"aliases":["x"]}', STRING],
    ['{"type":"fixed","name":"F","size":1,"symbols":[]}', '{"type":"fixed","name":"F","size":1}'],
  ])("%s is stored whole, and found without the keys that Java drops", async (text, java) => {
    const { call, register } = await serve();
    await register("a", text);
    for (const query of ["", "?normalize=true"]) {
      const found = (await call(`POST /subjects/a${query}`, { schema: java })) as { schema: string };
      expect(JSON.parse(found.schema)).toEqual(JSON.parse(text));
    }
  });
});

test.each<[string, object, string]>([
  ['{"type":"record"}', {}, INT],
  ['"B"', refer("B", "gone"), INT],
  ['{"type":"text"}', JSON_TYPE, "{}"],
  ['{"enum":["a"],"pattern":"(?i)A"}', JSON_TYPE, '{"type":"string","pattern":"(?i)A"}'],
  ["message A { optional Gone a = 1; }", PROTOBUF, "message A {}"],
  ['import "x.proto"; message A { option (x) = 1; }', PROTOBUF, 'import "x.proto"; message A { option (x) = 2; }'],
])("the stored schema %s does not block its subject", async (text, more, next) => {
  const { call, register } = await serve([storedSchema("a", 1, 1, text, more)]);
  await call("PUT /config", { compatibility: "BACKWARD_TRANSITIVE" });
  expect(await register("a", next, { ...more, references: [] })).toEqual({ id: 2 });
});

describe("settings", () => {
  test("validateNewSchemas=false allows any namespace, but no broken schema", async () => {
    const { call, register } = await serve();
    expect(await register("a", avroRecord("shop-db.Row"))).toBe("error 42201");
    await call("PUT /config/a", { validateNewSchemas: false });
    expect(await register("a", avroRecord("shop-db.Row"))).toEqual({ id: 1 });
    expect(await register("a", '{"type":5}', JSON_TYPE)).toBe("error 42201");
    await call("PUT /config/a", { validateNewSchemas: null });
    expect(await register("a", avroRecord("shop-db.Row", ["x"]))).toBe("error 42201");
  });

  test("a compatibility group, the lenient policy and reserved fields change the verdict", async () => {
    const { call, register } = await serve();
    await call("PUT /config", { compatibilityGroup: "major", compatibilityPolicy: "LENIENT", validateFields: true });
    await register("a", INT, properties({ major: 1 }));
    expect(await register("a", STRING)).toBe("error 409");
    expect(await register("a", STRING, properties({ major: 2 }))).toEqual({ id: 2 });
    await register("j", '{"properties":{"a":{"type":"string"}}}', JSON_TYPE);
    expect(await register("j", '{"properties":{"a":{"type":"null"}}}', JSON_TYPE)).toBe("error 409");
    expect(await register("j", '{"properties":{"b":{"type":"null"}}}', JSON_TYPE)).toEqual({ id: 4 });
    await register("r", avroRecord("R"), properties({ "confluent:reserved": "x, y" }));
    expect(await register("r", avroRecord("R", ["y"]))).toBe("error 409");
    expect(await register("r", avroRecord("R", ["z"]), properties({ "confluent:reserved": "x" }))).toBe("error 409");
    expect(await register("r", avroRecord("R", ["z"]))).toEqual({ id: 6 });
  });

  test("defaults and overrides are merged into metadata and rules", async () => {
    const { call, register } = await serve();
    const rule = (name: string, expr: string) => ({ name, type: "CEL", expr });
    await call("PUT /config", {
      defaultMetadata: { properties: { a: "1", b: "1" } },
      overrideRuleSet: { domainRules: [rule("r", "override")] },
    });
    const own = { ...properties({ b: "2" }), ruleSet: { domainRules: [rule("r", "own"), rule("s", "own")] } };
    for (const more of [own, own, {}]) expect(await register("a", INT, more)).toEqual({ id: 1 });
    expect(await call("POST /subjects/a", { schema: INT, ...own })).toMatchObject({
      ...properties({ a: "1", b: "2" }),
      ruleSet: { domainRules: [{ ...rule("s", "own"), kind: "TRANSFORM", mode: "WRITEREAD" }, rule("r", "override")] },
    });
    expect([await call("GET /schemas?ruleType=CEL"), await call("GET /schemas?ruleType=X")]).toMatchObject([
      [{ id: 1 }],
      [],
    ]);
  });

  test("metadata can be changed alone and cleared, and version -1 makes a schema the latest", async () => {
    const { call, register } = await serve();
    expect(await call("POST /subjects/a/versions", properties({ owner: "ann" }))).toBe("error 42201");
    await register("a", INT);
    expect(await register("a", " ")).toBe("error 42201");
    expect(await call("POST /subjects/a/versions", properties({ owner: "ann" }))).toMatchObject({
      version: 2,
      schema: INT,
    });
    expect(await call("POST /subjects/a/versions", { schema: '["int"]', metadata: {} })).not.toHaveProperty("metadata");
    for (let times = 0; times < 2; times++)
      expect(await call("POST /subjects/a/versions", { schema: INT, version: -1 })).toMatchObject({
        version: 4,
        ...properties({ "confluent:version": "4" }),
      });
    expect(await call("POST /subjects/a/versions", { schema: LONG })).toMatchObject(
      properties({ "confluent:version": "5" }),
    );
    await call("DELETE /subjects/a/versions/2");
    expect(await call("GET /subjects/a/versions?deletedAsNegative=true")).toEqual([1, -2, 3, 4, 5]);
  });

  test.each<[object, string, string, string]>([
    [{}, INT, '{"type":"int","confluent:tags":["PII"]}', LONG],
    [
      PROTOBUF,
      "message A { repeated string tags = 1; }",
      'import "confluent/meta.proto"; message A { repeated string tags = 1 [(confluent.field_meta).tags = "PII"]; }',
      "message A {}",
    ],
  ])("requests about inline tags are refused only where there are some: %j", async (type, plain, tagged, next) => {
    const { call, register } = await serve();
    const more = { ...type, propagateSchemaTags: true };
    expect(await register("a", plain, more)).toEqual({ id: 1 });
    expect(await call("GET /subjects/a/versions/1?findTags=*&format=pretty")).toEqual(
      await call("GET /subjects/a/versions/1"),
    );
    expect(await register("a", tagged, more)).toEqual({ id: 2 });
    expect(await call("GET /schemas/ids/2?findTags=*")).toBe("error 400");
    expect(await register("a", next, more)).toBe("error 42201");
  });

  test.each<[string, string, object?]>([
    ["lifecycle", "GET /schemas?lifecycle=STRONG"],
    ["schemaTagsToAdd", "POST /subjects/a/versions", { schema: INT, schemaTagsToAdd: [{}] }],
    ["aliasForDeks", "PUT /config/a", { aliasForDeks: "b" }],
    ["alias", "PUT /config", { alias: "b" }],
  ])("%s is refused by name", async (name, line, body) => {
    const { api, topic } = await serve();
    expect((await api(line, body)).body.message).toContain(name);
    expect(topic).toEqual([]);
  });
});

describe("contexts and aliases", () => {
  test("a context has its own ids, references and settings", async () => {
    const { call, register } = await serve();
    await register("b", INT);
    await call("PUT /config", { compatibility: "NONE" });
    expect(await register(":.x:b", avroRecord("B"))).toEqual({ id: 1 });
    expect(await register(":.x:b", INT)).toBe("error 409");
    expect(
      await call("POST /contexts/.x/subjects/u/versions", { schema: using('"B"'), ...refer("B", "b") }),
    ).toMatchObject({ id: 2 });
    expect(await call("GET /subjects")).toEqual([":.x:b", ":.x:u", "b"]);
    expect(await call("GET /contexts/x/subjects")).toEqual([":.x:b", ":.x:u"]);
    expect(await call("GET /schemas/ids/1?subject=other")).toMatchObject({ schema: INT });
    expect(await call("GET /schemas/ids/1?subject=:.x:&fetchMaxId=true")).toMatchObject({
      schema: avroRecord("B"),
      maxId: 2,
    });
    expect(await call("GET /schemas/ids/2")).toBe("error 40403");
    for (const path of ["/schemas/ids/2?subject=u", "/schemas/ids/2?subject=:.x:", "/contexts/.x/schemas/ids/2"])
      expect(await call(`GET ${path}`)).toMatchObject({ subject: ":.x:u", version: 1, ...refer("B", "b") });
    expect(await call("GET /schemas/ids/2?subject=u&referenceFormat=qualified")).toMatchObject(refer("B", ":.x:b"));
    expect(await call("GET /subjects/u/versions/latest")).toMatchObject({ subject: ":.x:u", ...refer("B", "b") });
    expect(await call("DELETE /subjects/:.x:b")).toBe("error 42206");
    await call("PUT /contexts/.x/mode", { mode: "READONLY" });
    await call("PUT /mode/:.x:u", { mode: "READONLY" });
    expect([await register(":.x:c", INT), await register("c", INT)]).toEqual(["error 42205", { id: 1 }]);
    await call("DELETE /mode/:.x:?recursive=true");
    expect(await call("GET /mode/:.x:u")).toBe("error 40409");
  });

  test("a context keeps its highest id through compaction, until it is deleted", async () => {
    const before = await serve([storedSchema(":.x:a", 1, 7, INT)]);
    expect(await before.call("DELETE /contexts/.x")).toBe("error 42211");
    for (const query of ["", "?permanent=true"]) await before.call(`DELETE /subjects/:.x:a${query}`);
    expect(await (await serve(compacted(before.topic))).register(":.x:a", LONG)).toEqual({ id: 8 });
    expect(await before.call("GET /contexts")).toEqual([".", ".x"]);
    expect((await before.api("DELETE /contexts/.x")).status).toBe(204);
    expect(await before.call("GET /contexts")).toEqual(["."]);
  });

  test("an alias stands for its subject", async () => {
    const { call, register } = await serve([stored({ keytype: "CONFIG", subject: "old", magic: 0 }, { alias: "new" })]);
    await register("old", INT);
    expect(await call("POST /subjects/old", { schema: INT })).toMatchObject({ subject: "new" });
    expect(await call("POST /compatibility/subjects/old/versions/1", { schema: STRING })).toEqual({
      is_compatible: false,
    });
    expect(await call("GET /schemas?aliases=true")).toMatchObject([{ subject: "new", aliases: ["old"] }]);
    await call("PUT /config/old", { alias: "" });
    expect(await call("GET /subjects/old/versions")).toBe("error 40401");
  });
});

test("records are decoded by a GUID or id in a header, and by the context of their topic's subject", async () => {
  const { url, call, register } = await serve();
  await register("other", LONG);
  await register(":.x:names-value", STRING);
  expect(await call(`GET /schemas/guids/${STRING_GUID}`)).toEqual({ guid: STRING_GUID, schema: STRING });
  const schema = "message A {} message B { optional int32 b = 1; }";
  const { guid } = (await call("POST /subjects/p/versions", { schema, ...PROTOBUF })) as { guid: string };
  const { clock } = realHost({ logLevel: "error" });
  const decoder = new RecordDecoder(new RegistryClient({ url }, sendHttp), inlineSchemaWork(), clock);
  const hex = (text: string): Buffer => Buffer.from(text.replaceAll("-", ""), "hex");
  const record = (value: Buffer, header?: string) => ({
    topic: "names",
    key: null,
    value,
    headers: header === undefined ? [] : [{ key: "__value_schema_id", value: hex(header) }],
  });
  const unknown = STRING_GUID.replace("0", "f");
  const records = [
    record(hex("0261"), `01${STRING_GUID}`),
    record(hex("0807"), `01${guid}0202`),
    record(hex("0262"), "0000000001"),
    record(framed(1, hex("0263"))),
    record(hex("00"), `01${unknown}`),
    record(framed(1, hex("0264")), ""),
    record(framed(1, hex("0265")), "616263"),
  ];
  await decoder.decode(records);
  expect(records.map(({ value }) => decoder.get(value))).toMatchObject([
    { schemaId: 1, json: '"a"' },
    { schemaId: 2, json: '{"b":7}' },
    { json: '"b"' },
    { json: '"c"' },
    { schemaId: unknown, problem: `Schema ${unknown} not found.` },
    { json: '"d"' },
    { json: '"e"' },
  ]);
});

test("of two contexts that share a GUID, records are decoded in that of the URL, or else of their topic's subject", async () => {
  const { url, call, register } = await serve();
  for (const [scope, field] of [
    ["", "euros"],
    [":.a:", "cents"],
    [":.b:", "pence"],
  ] as const) {
    await register(`${scope}b`, avroRecord("B", [field]));
    await register(`${scope}${field}-value`, using('"B"'), refer("B", "b"));
  }
  const { guid } = (await call("GET /schemas/ids/2")) as { guid: string };
  const headers = [{ key: "__value_schema_id", value: Buffer.from(`01${guid.replaceAll("-", "")}`, "hex") }];
  const { clock } = realHost({ logLevel: "error" });
  for (const [path, topic, field] of [
    ["", "pence", "pence"],
    ["", "euros", "euros"],
    ["/contexts/.a", "pence", "cents"],
    ["/contexts/.empty", "euros", "euros"],
  ] as const) {
    const decoder = new RecordDecoder(new RegistryClient({ url: url + path }, sendHttp), inlineSchemaWork(), clock);
    const value = Buffer.from([14]);
    await decoder.decode([{ topic, key: null, value, headers }]);
    expect(decoder.get(value)).toMatchObject({ json: `{"b":{"${field}":7}}` });
  }
});
