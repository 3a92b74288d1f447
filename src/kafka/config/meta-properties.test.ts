import { describe, expect, test } from "vitest";
import { errorCode } from "../../lib/error.ts";
import { formatMetaProperties, parseMetaProperties, resolveBrokerId } from "./meta-properties.ts";

test("parses meta.properties as written by Java, and round-trips our own", () => {
  const java = "#\n#Sat May 01 10:00:00 UTC 2021\nbroker.id=3\nversion=0\ncluster.id=vPeOCWypqUOSepEvx0cbog\n";
  const owner = { brokerId: 3, clusterId: "vPeOCWypqUOSepEvx0cbog" };
  expect(parseMetaProperties(java, "/a/meta.properties")).toEqual(owner);
  expect(parseMetaProperties(formatMetaProperties(owner), "f")).toEqual(owner);
  expect(parseMetaProperties("version=0\nbroker.id=0", "f")).toEqual({ brokerId: 0, clusterId: undefined });
});

test.each(["broker.id=1", "version=1\nbroker.id=1", "version=0\nbroker.id=-1", "version=0\nbroker.id=x", ""])(
  "rejects %j",
  (text) => {
    try {
      parseMetaProperties(text, "/a/meta.properties");
      expect.unreachable();
    } catch (error) {
      expect(errorCode(error)).toBe("ERR_META_PROPERTIES");
      expect(String(error)).toContain("/a/meta.properties");
    }
  },
);

describe("the broker id", () => {
  const owned = (...ids: number[]): Map<string, { brokerId: number; clusterId: string }> =>
    new Map(ids.map((brokerId, index) => [`/d${index}`, { brokerId, clusterId: "c" }]));
  const config = (
    brokerId: number,
    brokerIdGenerationEnable = true,
  ): { brokerId: number; brokerIdGenerationEnable: boolean } => ({ brokerId, brokerIdGenerationEnable });

  test("is the stored one, else the configured one, else generated", () => {
    expect(resolveBrokerId(owned(7, 7), "c", config(-1))).toEqual({ kind: "known", brokerId: 7 });
    expect(resolveBrokerId(owned(7), "c", config(7))).toEqual({ kind: "known", brokerId: 7 });
    expect(resolveBrokerId(owned(), "c", config(5))).toEqual({ kind: "known", brokerId: 5 });
    expect(resolveBrokerId(owned(), "c", config(-1))).toEqual({ kind: "generate" });
  });

  test("is rejected with advice if directories, cluster or configuration disagree", () => {
    expect(() => resolveBrokerId(owned(1, 2), "c", config(-1))).toThrow(
      /belong to different brokers: \/d0\/meta\.properties belongs to broker 1 of cluster c; \/d1\/meta\.properties belongs to broker 2/,
    );
    expect(() => resolveBrokerId(owned(1), "other", config(1))).toThrow(/points to cluster other/);
    expect(() => resolveBrokerId(owned(1), "c", config(2))).toThrow(
      /broker\.id=2, but \/d0\/meta\.properties belongs to broker 1 of cluster c\. .*empty its log\.dirs$/,
    );
  });

  test("of a copied node is rejected with the file, both ids and the command that resets the node", () => {
    const copied = new Map([["/opt/kafka 2/logs", { brokerId: 1, clusterId: "c" }]]);
    expect(() => resolveBrokerId(copied, "c", config(2))).toThrow(
      "broker.id=2, but /opt/kafka 2/logs/meta.properties belongs to broker 1 of cluster c. Correct broker.id; " +
        "or, if the directory was copied from that broker to create a new one, empty its log.dirs. " +
        "If the whole node was copied, stop its ZooKeeper member and run: odradek fresh '/opt/kafka 2' --yes",
    );
    expect(() =>
      resolveBrokerId(new Map([["/opt/kafka/logs", { brokerId: 1, clusterId: "c" }]]), "d", config(1)),
    ).toThrow(
      new RegExp(
        String.raw`^\/opt\/kafka\/logs\/meta\.properties belongs to broker 1 of cluster c, but zookeeper\.connect ` +
          String.raw`points to cluster d\. .*lost its data.* run: find \/opt\/kafka\/logs\/ -mindepth 1 -delete$`,
      ),
    );
  });
});
