// @isolated
import type { LookupFunction } from "node:net";
import { expect, test } from "vitest";
import { sharingLookup } from "./lookup.ts";

test("look-ups of a name share the one in progress, and a later one asks again", () => {
  const asked: [name: string, respond: Parameters<LookupFunction>[2]][] = [];
  const lookup = sharingLookup((name, _options, callback) => void asked.push([name, callback]));
  const results: unknown[] = [];
  const find = (name: string): void => lookup(name, {}, (error, address) => results.push(error?.message ?? address));
  for (const name of ["slow", "slow", "other"]) find(name);
  expect(asked.map(([name]) => name)).toEqual(["slow", "other"]);
  asked[1]?.[1](null, "10.0.0.2");
  asked[0]?.[1](new Error("timed out"), "");
  find("other");
  asked[2]?.[1](null, "10.0.0.3");
  expect(results).toEqual(["10.0.0.2", "timed out", "timed out", "10.0.0.3"]);
});
