import { expect, test } from "vitest";
import { RELEASE, specOf, surveyOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { planDeploy } from "../plan/plan.ts";
import { updatesOf } from "../plan/steps.ts";
import { orderChanges } from "./orders.ts";

const [BEFORE, NOW] = [specOf("1=a 2=b 3=old"), specOf("1=a 2=b 3=new")];

const replacing = () =>
  updatesOf(planDeploy({ spec: NOW, units: UNITS, release: RELEASE }, surveyOf(NOW, { running: BEFORE })));

test("a replacement orders the old server out before the new broker starts, and withdraws the listed servers' orders", () => {
  const starts = replacing().find(({ place, start }) => place.id === 3 && start.includes("kafka"));
  expect(orderChanges(NOW, starts)).toEqual({ give: [{ host: "old", id: 3, by: "new" }], withdraw: ["a", "b", "new"] });
  const others = replacing().filter(({ place }) => place.id !== 3);
  expect(others.length).toBeGreaterThan(0);
  expect(others.flatMap((update) => orderChanges(NOW, update).give)).toEqual([]);
});

test("no order names an address that the new server advertises", () => {
  const property = { key: "advertised.listeners", value: "PLAINTEXT://OLD:9092", origin: "cluster.yaml", line: 1 };
  const spec = { ...NOW, nodes: NOW.nodes.with(2, { ...NOW.nodes[2], settings: new Map([[property.key, property]]) }) };
  const starts = replacing().find(({ replaces }) => replaces !== undefined);
  expect(orderChanges(spec, starts)).toEqual({ give: [], withdraw: ["a", "b", "new", "old"] });
});
