import { expect, test } from "vitest";
import { hostClientTest } from "./host-clients.ts";

const FORWARDED_PORT = 40_001;
const isHostClient = hostClientTest({
  addresses: ["172.18.0.2/16", "10.89.0.7/24", "fd00::2/64"],
  gateways: ["172.18.0.1", "fd00:0000:0000:0000:0000:0000:0000:0001"],
  isForwarded: (port) => port === FORWARDED_PORT,
});

test.for([
  ["another container", "172.18.0.3", 40_000, false],
  ["a container of a second network", "10.89.0.8", 40_000, false],
  ["a container, over IPv6", "fd00::3", 40_000, false],
  ["a command in this container", "127.0.0.1", 40_000, false],
  ["the same, by the container's name", "172.18.0.2", 40_000, false],
  ["the gateway", "172.18.0.1", 40_000, true],
  ["the gateway, over IPv6", "fd00::1", 40_000, true],
  ["Docker Desktop's host", "192.168.65.1", 40_000, true],
  ["a rootless engine", "172.18.0.2", FORWARDED_PORT, true],
] as const)("%s", ([, address, port, isFromHost]) => {
  expect(isHostClient(address, port)).toBe(isFromHost);
});
