import { expect, test, vi } from "vitest";
import { principalHost } from "./principal-host.ts";

const ADDRESSES = { all: ["10.0.0.1", "10.0.0.2"], zk1: ["10.0.0.1"], "zk1.test": ["10.0.0.1"] };
/** The second does not resolve back. */
const REVERSE = { "10.0.0.1": "zk1.test", "10.0.0.2": "zk2.test" };
const names = { addressesOf: (host) => ADDRESSES[host] ?? [], nameOf: (address) => REVERSE[address] };

test("a short name is completed, unless dns_canonicalize_hostname is off", () => {
  const target = { host: "ZK1", canonicalizes: "address" };
  const anyCase = { ...names, addressesOf: vi.fn((host) => names.addressesOf(host.toLowerCase())) };
  expect(principalHost(target, anyCase, false)).toBe("zk1");
  expect(anyCase.addressesOf).not.toHaveBeenCalled();
  expect(principalHost(target, anyCase, true)).toBe("zk1.test");
});

test("the reverse record of the connected address counts only if it resolves back", () => {
  const hostAt = (address) => principalHost({ host: "all", address, canonicalizes: "any" }, names, true);
  expect(hostAt("10.0.0.1")).toBe("zk1.test");
  expect(hostAt("10.0.0.2")).toBe("all");
});
