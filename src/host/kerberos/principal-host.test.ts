import { expect, test, vi } from "vitest";
import { principalHosts } from "./principal-host.ts";

const ADDRESSES = { all: ["10.0.0.1", "10.0.0.2"], zk1: ["10.0.0.1"], "zk1.test": ["10.0.0.1"] };
/** The second does not resolve back. */
const REVERSE = { "10.0.0.1": "zk1.test", "10.0.0.2": "zk2.test" };
const names = { addressesOf: (host) => ADDRESSES[host] ?? [], nameOf: (address) => REVERSE[address] };

test("a qualified name needs no look-up until the KDC has refused it", () => {
  const addressesOf = vi.fn(names.addressesOf);
  const hosts = principalHosts({ host: "ZK1.test", canonicalizes: "address" }, { ...names, addressesOf }, true);
  expect(hosts.next().value).toBe("zk1.test");
  expect(addressesOf).not.toHaveBeenCalled();
  expect([...hosts]).toEqual([]);
  expect(addressesOf).toHaveBeenCalled();
});

test("the completed name comes before Java's short one", () => {
  expect([...principalHosts({ host: "zk1", canonicalizes: "address" }, names, false)]).toEqual(["zk1.test", "zk1"]);
});

test("the connected address comes first, then Java's choice, and then the first address", () => {
  const target = { host: "all", address: "10.0.0.2", canonicalizes: "any" };
  expect([...principalHosts(target, names, false)]).toEqual(["zk2.test", "all", "zk1.test"]);
});
