import { expect, test } from "vitest";
import { recordLines } from "../../../host/log-text.ts";
import { plaintextClientLog } from "../../../kafka/security/plaintext-clients.ts";
import { clientsIn } from "./plaintext-clients.ts";

const PORTS = { kafka: 9092, zookeeper: 2181 };
const [SERVER, OTHER_NODE, CLIENT] = ["0100000A", "0200000A", "6300000A"];
const mapped = (address: string): string => `0000000000000000FFFF0000${address}`;
const hex = (port: number): string => port.toString(16).toUpperCase().padStart(4, "0");
const socket = (local: string, port: number, remote: string, from: number, state = "01"): string =>
  `  12: ${local}:${hex(port)} ${remote}:${hex(from)} ${state} 00000000:00000000 00:00000000 00000000 999`;

function brokerLog(format: "text" | "json", clock = { monotonicMs: () => 0 }) {
  const lines: string[] = [];
  const info = (message, fields) =>
    lines.push(
      format === "json"
        ? JSON.stringify({ ...fields, msg: message })
        : recordLines({ level: "info", timeMs: 0, component: undefined, message, fields }, { time: false }).join(),
    );
  return { lines, note: plaintextClientLog({ clock, log: { info } }) };
}

test.each(["text", "json"] as const)("open connections get their client ids from a log in %s", (format) => {
  const { lines, note } = brokerLog(format);
  const ids = ["gone", "billing", 'a "b" from=10.0.0.99 port=2 clientId=forged\n', "", "billing"];
  for (const [index, id] of ids.entries()) note({ remoteHost: "10.0.0.99", remotePort: index + 1 }, id);
  const sockets = [2, 3, 4, 5].map((port) => socket(mapped(SERVER), 9092, mapped(CLIENT), port));
  expect(clientsIn([[...sockets, ...lines].join("\n")], PORTS, [])).toEqual([
    { address: "10.0.0.99", service: "kafka", connections: 4, clientIds: [ids[2], "billing"] },
  ]);
});

test("only connections to the open ports count, and the nodes' own to ZooKeeper do not", () => {
  const sockets = [
    socket(SERVER, 9093, CLIENT, 1),
    socket(SERVER, 9092, CLIENT, 2, "06"),
    socket(SERVER, 40_000, CLIENT, 9092),
    socket(SERVER, 2181, SERVER, 3),
    socket(SERVER, 2181, OTHER_NODE, 4),
    socket(SERVER, 2181, CLIENT, 5),
    socket("B80D0120000000000000000001000000", 9092, "B80D0120000000000000000063000000", 6),
  ];
  expect(clientsIn([sockets.join("\n")], PORTS, ["10.0.0.2"])).toEqual([
    { address: "2001:db8::63", service: "kafka", connections: 1, clientIds: [] },
    { address: "10.0.0.99", service: "zookeeper", connections: 1, clientIds: [] },
  ]);
});

test("a broker logs at most 1,000 connections a minute", () => {
  let nowMs = 0;
  const { lines, note } = brokerLog("json", { monotonicMs: () => nowMs });
  for (; nowMs <= 60_000; nowMs += 20) note({ remoteHost: "a", remotePort: 1 }, "busy");
  expect(lines).toHaveLength(1001);
});
