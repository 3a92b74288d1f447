// A name server on 127.0.0.1 for the records in a JSON file. Each is [name, "A" | "PTR" | "SRV" | "URI", text].
import { createSocket } from "node:dgram";
import { readFileSync } from "node:fs";

const TYPES = { A: 1, PTR: 12, SRV: 33, URI: 256 };
const short = (number) => Buffer.from([number >> 8, number & 255]);
const nameOf = (text) =>
  Buffer.concat([...text.split("."), ""].map((label) => Buffer.from([label.length, ...Buffer.from(label)])));

function dataOf(type, text) {
  if (type === "A") return Buffer.from(text.split(".").map(Number));
  if (type === "PTR") return nameOf(text);
  if (type === "URI") return Buffer.concat([short(0), short(0), Buffer.from(text)]);
  const [priority, port, host] = text.split(" ");
  return Buffer.concat([short(priority), short(0), short(port), nameOf(host)]);
}

const records = Object.create(null);
for (const [name, type, text] of JSON.parse(readFileSync(process.argv[2], "utf8")))
  (records[nameOf(name).toString("latin1").toLowerCase()] ??= []).push([TYPES[type], dataOf(type, text)]);

const socket = createSocket("udp4").on("message", (query, from) => {
  const end = query.indexOf(0, 12) + 1;
  const known = records[query.toString("latin1", 12, end).toLowerCase()];
  const answers = (known ?? [])
    .filter(([type]) => type === query.readUInt16BE(end))
    .map(([type, data]) => Buffer.concat([...[0xc00c, type, 1, 0, 0, data.length].map(short), data]));
  const head = [query.readUInt16BE(0), known ? 0x8580 : 0x8583, 1, answers.length, 0, 0].map(short);
  socket.send(Buffer.concat([...head, query.subarray(12, end + 4), ...answers]), from.port, from.address);
});
socket.bind(53, "127.0.0.1", () => console.log("serving"));
