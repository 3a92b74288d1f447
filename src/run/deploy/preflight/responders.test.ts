import { expect, test } from "vitest";
import { specOf, surveyOf } from "../../../../test/support/deploy/surveys.ts";
import { storedClusterIds } from "../identity/stored-data.ts";
import { checkResponders } from "./responders.ts";

const THREE = specOf("1=a 2=b 3=c");
const RUNNING = surveyOf(THREE, { running: THREE });
const [OWN] = RUNNING.servers.flatMap(storedClusterIds);

function findings(idAtB: string | undefined, servers = RUNNING.servers) {
  const brokers = new Map(RUNNING.cluster.brokers).set("b", { ...RUNNING.cluster.brokers.get("b"), clusterId: idAtB });
  return checkResponders({ servers, cluster: { ...RUNNING.cluster, brokers } });
}

test("names the server on whose port another cluster responds", () => {
  expect(findings("stranger")).toMatchObject([
    { code: "other-cluster-responds", message: expect.stringMatching(new RegExp(`node 2.*stranger.*the id ${OWN}`)) },
  ]);
});

test("accepts the stored id, a broker that reports none, and servers whose disks show none", () => {
  expect(findings(OWN)).toEqual([]);
  expect(findings(undefined)).toEqual([]);
  const unread = RUNNING.servers.map((visit) => ({ ...visit, facts: undefined }));
  expect(findings("stranger", unread)).toEqual([]);
});
