import { expect, test } from "vitest";
import { realLogger } from "../../host/real/log.ts";
import { reportReach, showsChange } from "./change-lines.ts";
import { journalMessage } from "./merged-lines.ts";

const BY_ANA = { principal: "User:ana", address: "10.0.0.7", client: "c" };
const acl = (name: string, patternType: string, resourceType = "Topic") => ({
  acl: { resourceType, name, patternType, principal: "User:CN=bo, O=x" },
  via: "ZooKeeper",
});
const CHANGES = {
  retention: {
    topic: "orders",
    after: { "retention.ms": "1", "leader.replication.throttled.replicas": "" },
    ...BY_ANA,
  },
  lists: { topic: "orders", after: { "follower.replication.throttled.replicas": "00:1" }, ...BY_ANA },
  rates: { broker: "1", after: { "leader.replication.throttled.rate": null }, ...BY_ANA },
  similar: { topic: "orders2", principal: "User:anabel" },
  number: { topic: "12", principal: "User:CN=bo, O=x" },
  forged: { group: '" topic=orders "', principal: "User:eve", client: "x principal=User:ana topic=orders" },
  prefix: acl("ord", "Prefixed"),
  literal: acl("ord", "Literal"),
  group: acl("orders", "Literal", "Group"),
  password: { user: "ana%40x", principal: "User:admin" },
  quota: { user: "ana/clients/c", principal: "User:admin" },
};

const FORMS = {
  "a text journal": ["text", (line: string) => journalMessage(`2027-01-10T03:00:00.000001+00:00 h kafka[7]: ${line}`)],
  "a JSON journal": ["text", (line: string) => journalMessage(JSON.stringify({ _PID: "7", MESSAGE: line }))],
  "a JSON log": ["json", (line: string) => line],
} as const;

test.each(Object.entries(FORMS))("filters the changes in %s", (_, [format, read]) => {
  const lines = Object.entries(CHANGES).map(([name, fields]) => {
    let text = "";
    const destination = { write: (line: string) => void (text += line) };
    realLogger({ level: "info", style: { format, journal: false }, destination })
      .child("changes")
      .info("Did", fields);
    return { name, line: read(text.trimEnd()) };
  });
  const shown = (filter) => lines.filter(({ line }) => showsChange(line, filter)).map(({ name }) => name);
  expect(shown({})).toEqual(Object.keys(CHANGES).filter((name) => name !== "lists" && name !== "rates"));
  expect(shown({ topic: "orders" })).toEqual(["retention", "prefix"]);
  expect(shown({ topic: "12" })).toEqual(["number"]);
  expect(shown({ user: "ana" })).toEqual(["retention", "quota"]);
  expect(shown({ user: "ana@x" })).toEqual(["password"]);
  expect(shown({ user: "User:CN=bo, O=x" })).toEqual(["number", "prefix", "literal", "group"]);
  expect(shown({ user: "ana", topic: "orders" })).toEqual(["retention"]);
});

test("says how far the logs go back, and which begin late or are missing", () => {
  const lines: string[] = [];
  const io = { err: (line) => void lines.push(line) };
  const present = [2000, 0, 60_000].map((sinceMs, index) => ({ node: `node ${index + 1}`, sinceMs }));
  expect(reportReach([...present, { node: "node 4", problem: "it is gone" }], io)).toBe(false);
  expect(lines).toEqual([
    "the logs go back to 1970-01-01T00:00:00.000Z",
    "node 3: its changes before 1970-01-01T00:01:00.000Z are not shown, because its log begins there",
    "node 4: its changes are missing: it is gone",
  ]);
  expect(reportReach(present, io)).toBe(true);
});
