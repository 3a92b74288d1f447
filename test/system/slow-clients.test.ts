import { once } from "node:events";
import { appendFileSync, readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { dirname, join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ZOOKEEPER_IDENTITY_FILE } from "../../src/run/node/security/client-files.ts";
import { freePlace, up, type Place, type Running } from "../support/clusters/local-cluster.ts";
import { freePort } from "../support/harness/processes.ts";

/** Each time limit before a login in docs/reference/limits.md, against a client that sends two bytes a second. */

/** A limit that started again at the first byte would be exceeded by this much. */
const SILENCE_MS = 8000;
const LATE_MS_MAX = 5000;

const TLS_HELLO = "\x16\x03\x01\x02\x00";
const FRAME = "\0\0\x01\0";
const HEADERS = "GET / HTTP/1.1\r\nHost: localhost\r\nX: ";
const BODY = "POST /subjects/s HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\n";
/** Asks for a session timeout of 10 s. */
const ZOOKEEPER_CONNECT = `\0\0\0\x2c${"\0".repeat(14)}\x27\x10${"\0".repeat(11)}\x10${"\0".repeat(16)}`;

const started: { place: Place; cluster: Running }[] = [];
const ports: Record<string, number> = {};

async function start(place: Place, flags: string): Promise<Running> {
  const cluster = await up({ ...place, flags: [...place.flags, "--nodes", "1", ...flags.split(" ")] });
  started.push({ place, cluster });
  return cluster;
}

beforeAll(async () => {
  const [secure, plain] = [await freePlace(), await freePlace()];
  for (const name of ["console", "registry", "secure registry", "AdminServer"]) ports[name] = await freePort();
  Object.assign(ports, { broker: secure.kafkaPort, metrics: plain.metricsPort });
  Object.assign(ports, { "secure member": secure.kafkaPort + 3, member: plain.kafkaPort + 3 });
  await start(
    secure,
    `--secure --console-port ${ports.console} --registry --registry-port ${ports["secure registry"]}`,
  );
  const flags = `--no-console --metrics-port ${ports.metrics} --registry --registry-port ${ports.registry}`;
  await (await start(plain, flags)).process.stop();
  appendFileSync(
    join(plain.directory, "node-1/config/zookeeper.properties"),
    `\nadmin.enableServer=true\nadmin.serverAddress=localhost\nadmin.serverPort=${ports.AdminServer}\n`,
  );
  await start(plain, flags);
  // Their processes start at the first request.
  for (const server of ["console", "registry", "secure registry"]) {
    const socket = await open(server, server === "secure registry");
    socket.write(`${HEADERS}\r\n\r\n`);
    await once(socket, "data");
    socket.destroy();
  }
}, 180_000);

afterAll(async () => {
  for (const { cluster } of started) await cluster.process.stop();
  for (const { place } of started) place.remove();
}, 60_000);

async function open(server: string, usesTls: boolean): Promise<Socket> {
  const address = { host: "localhost", port: ports[server] };
  const { ca } = started[0].cluster.ready.clientFiles;
  const identity = readFileSync(join(dirname(ca), ZOOKEEPER_IDENTITY_FILE));
  const credentials = { ca: readFileSync(ca), key: identity, cert: identity };
  const socket = usesTls ? connectTls({ ...address, ...credentials }) : connect(address);
  await once(socket, usesTls ? "secureConnect" : "connect");
  return socket.on("error", () => undefined).resume();
}

interface Case {
  readonly server: string;
  readonly step: string;
  readonly limitMs?: number;
  readonly usesTls?: boolean;
  /** Is sent at once. Without it, the client is silent at first, and then sends `late`. */
  readonly early?: string;
  readonly late?: string;
}

const CASES: readonly Case[] = [
  ...["broker", "secure member", "secure registry"].map((server) => ({ server, step: "handshake", late: TLS_HELLO })),
  { server: "broker", step: "login", usesTls: true, late: FRAME, limitMs: 30_000 },
  { server: "member", step: "connect request", late: FRAME },
  { server: "secure member", step: "connect request", usesTls: true, late: FRAME },
  { server: "secure member", step: "first request", usesTls: true, early: ZOOKEEPER_CONNECT + FRAME },
  ...["metrics", "AdminServer", "console", "registry", "secure registry"].flatMap((server) => {
    const usesTls = server === "secure registry";
    return [
      { server, step: "first headers", usesTls, late: HEADERS },
      { server, step: "later headers", usesTls, early: `${HEADERS}\r\n\r\n${HEADERS}` },
    ];
  }),
  { server: "metrics", step: "body", early: BODY },
  {
    server: "registry",
    step: "body",
    early: BODY.replace("Host", "Content-Type: application/json\r\nHost"),
    limitMs: 30_000,
  },
];

async function msUntilClosed({ server, usesTls = false, early, late = "" }: Case, giveUpMs: number): Promise<number> {
  const socket = await open(server, usesTls);
  const startMs = performance.now();
  if (early === undefined) await setTimeout(SILENCE_MS);
  socket.write(early ?? late, "latin1");
  while (socket.writable && performance.now() - startMs < giveUpMs) {
    socket.write("x");
    await setTimeout(500);
  }
  socket.destroy();
  return performance.now() - startMs;
}

test("each server closes a slow client's connection at its time limit", { timeout: 90_000 }, async () => {
  const failures = await Promise.all(
    CASES.map(async (one) => {
      const { server, step, limitMs = 10_000 } = one;
      const ms = await msUntilClosed(one, limitMs + 3 * LATE_MS_MAX);
      const isOnTime = ms > limitMs - 1500 && ms < limitMs + LATE_MS_MAX;
      return isOnTime ? [] : `${server}, ${step}: ${Math.round(ms)} ms`;
    }),
  );
  expect(failures.flat()).toEqual([]);
});
