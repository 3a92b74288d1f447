import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { expect, test } from "vitest";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { apiVersions } from "../../src/kafka/protocol/messages/api-versions.ts";
import type { Api } from "../../src/kafka/protocol/api.ts";
import { SimulatedBrokers } from "../support/simulated/simulated-brokers.ts";

test("a broker advertises all declared versions (only the newest of inter-broker APIs), as differences.md lists them", async () => {
  const brokers = await SimulatedBrokers.start(1);
  const { response } = await brokers.world.settle(
    brokers.client().send(1, apiVersions, () => ({ clientSoftwareName: "test", clientSoftwareVersion: "1" })),
  );
  const advertised = new Map(
    response.apiKeys.map(({ apiKey, minVersion, maxVersion }) => [
      apiKey,
      minVersion === maxVersion ? `${maxVersion}` : `${minVersion} to ${maxVersion}`,
    ]),
  );
  const served = Object.values(apis) as Api[];
  expect([...advertised.keys()].toSorted((a, b) => a - b)).toEqual(
    served.map(({ key }) => key).toSorted((a, b) => a - b),
  );

  const documented = documentedVersions();
  const betweenBrokers = new Set(["LeaderAndIsr", "UpdateMetadata", "StopReplica", "ControlledShutdown"]);
  for (const { key, name, request } of served) {
    const { first, last } = request.versions;
    expect([name, advertised.get(key)]).toEqual([
      name,
      first === last || betweenBrokers.has(name) ? `${last}` : `${first} to ${last}`,
    ]);
    expect([name, documented.get(name)]).toEqual([name, advertised.get(key)]);
  }
  expect([...documented.keys()].toSorted()).toEqual(served.map(({ name }) => name).toSorted());
});

/** Parses the table "Kafka: APIs" by API name. A row may list several APIs, each with its versions. */
function documentedVersions(): ReadonlyMap<string, string> {
  const compat = readFileSync(resolve(import.meta.dirname, "../../docs/reference/differences.md"), "utf8");
  const table = /^## Kafka: APIs\n(?:[^#]*?)\|---[^\n]*\n((?:\|[^\n]*\n)+)/m.exec(compat)?.[1] ?? "";
  const rows = table
    .trim()
    .split("\n")
    .map((row) =>
      row
        .split("|")
        .slice(1, 3)
        .map((cell) => cell.trim().split(", ")),
    );
  return new Map(
    rows
      .filter(([[name = ""] = []]) => name !== "every other API")
      .flatMap(([names = [], versions = []]) => names.map((name, at) => [name, versions[at] ?? ""] as const)),
  );
}
