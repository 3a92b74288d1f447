import { expect, test } from "vitest";
import { uncheckedAmong } from "./unchecked-members.ts";

test.each([
  ["silent silent", { lacksTls: true }, [0, 1]],
  ["silent ECONNREFUSED ETIMEDOUT", { lacksTls: true }, [0]],
  ["silent", {}, []],
  ["ERR_TLS_CERTIFICATE_REQUIRED ERR_TLS_EXPIRED", {}, [0]],
  ["ETIMEDOUT ENOTFOUND", {}, [0, 1]],
  ["ETIMEDOUT ENOTFOUND", { isDiscovered: false }, []],
  ["ETIMEDOUT serving", {}, []],
  ["ECONNREFUSED", {}, []],
  ["ECONNREFUSED", { isBehindLoopback: true }, [0]],
])("of the members %s, with %j, these are not checked: %j", (states, viewpoint, ids) => {
  const members = states.split(" ").map((word, id) => ({
    id,
    address: { host: `zk${id}`, port: 2181 },
    state: word.startsWith("E") ? { kind: "unreachable", code: word } : { kind: word },
  }));
  const from = { isDiscovered: true, isBehindLoopback: false, lacksTls: false, ...viewpoint };
  expect(uncheckedAmong(members, from).map(({ id }) => id)).toEqual(ids);
});
