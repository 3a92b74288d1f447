import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { BrokerConnection } from "../../src/kafka/client/connection/broker-connection.ts";
import { alterScramUser } from "../../src/kafka/client/admin/scram-users.ts";
import { clientSecurityOf } from "../../src/kafka/client/connection/security-properties.ts";
import { apiVersions } from "../../src/kafka/protocol/messages/api-versions.ts";
import { must } from "../../src/lib/assert.ts";
import { ignoreOperational } from "../../src/lib/error.ts";
import { REQUEST_MS_MAX } from "../../test/support/busy/replay-connection.ts";
import { ownClient } from "../../test/support/clusters/own-client.ts";
import { eventually } from "../../test/support/harness/processes.ts";
import type { Contestant } from "../contestants/contestant.ts";

const LOGINS = 1000;
const USER = "app";
const CREDENTIAL = { mechanism: "SCRAM-SHA-256", password: "secret", iterations: 4096 } as const;

/** Resolves when a new connection has logged in and got a response. */
export type LogIn = () => Promise<BrokerConnection>;

export interface LoginFigures {
  readonly loginSeconds: number;
  /** Of a connection that was already open. */
  readonly longestWaitSeconds: number;
}

export async function createUser({ bootstrap, overTls }: Contestant): Promise<LogIn> {
  const client = ownClient(bootstrap, "bench", REQUEST_MS_MAX);
  try {
    await alterScramUser(client, USER, { set: [CREDENTIAL] });
  } finally {
    await client.close();
  }
  const properties = new Map([
    ["security.protocol", "SASL_SSL"],
    ["ssl.ca.location", must(overTls["set.ssl.ca.location"], "the CA's file")],
    ["sasl.mechanism", CREDENTIAL.mechanism],
    ["sasl.username", USER],
    ["sasl.password", CREDENTIAL.password],
  ]);
  const [host = "", port] = must(overTls["bootstrap"], "the TLS listener").split(":");
  const options = {
    host,
    port: Number(port),
    clientId: "login",
    security: await clientSecurityOf(client.host, properties),
    connectTimeoutMs: REQUEST_MS_MAX,
    requestTimeoutMs: REQUEST_MS_MAX,
  };
  const attempt: LogIn = async () => {
    const connection = await BrokerConnection.connect(client.host, options);
    await connection.send(apiVersions, 0, { clientSoftwareName: "", clientSoftwareVersion: "" });
    return connection;
  };
  // The broker learns of the user a little later, and a full accept queue can reset a connection.
  const logIn: LogIn = () =>
    eventually("a client logs in", () => attempt().catch(ignoreOperational), 2 * REQUEST_MS_MAX);
  (await logIn()).close();
  return logIn;
}

/** Many clients log in at once, while a connection to the plaintext listener at `address` writes single records. */
export async function logInAtOnce(address: string, logIn: LogIn): Promise<LoginFigures> {
  const probe = new Worker(new URL("./open-connection.js", import.meta.url), { workerData: address });
  const connections: BrokerConnection[] = [];
  const logInAll = async (): Promise<number> => {
    const beganMs = performance.now();
    await Promise.all(Array.from({ length: LOGINS }, async () => connections.push(await logIn())));
    probe.postMessage("stop", []);
    return (performance.now() - beganMs) / 1000;
  };
  try {
    await once(probe, "message");
    const [loginSeconds, report] = await Promise.all([logInAll(), once(probe, "message")]);
    return { loginSeconds, longestWaitSeconds: Number(report[0]) };
  } finally {
    for (const connection of connections) connection.close();
    await probe.terminate();
  }
}
