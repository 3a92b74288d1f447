import { Duplex } from "node:stream";
import { errorCode } from "../../../lib/error.ts";
import type { Connection } from "../../net.ts";
import type { Tls } from "../../tls.ts";

/** No peer is waited for, so this limit only guards against a stall. */
const TIMEOUT_MS = 60_000;

/** Runs `tls.accept` against `tls.connect` over a pair of streams, so the test takes the path of real connections. */
export async function selfTest(tls: Tls, ...[server, client]: Parameters<Tls["selfTest"]>): Promise<void> {
  const [one, other] = streamPair();
  const options = { credentials: client, serverName: "localhost", verifiesHostName: false, timeoutMs: TIMEOUT_MS };
  const results = await Promise.allSettled([
    tls.accept(connectionOn(one), { ...server, timeoutMs: TIMEOUT_MS }),
    tls.connect(connectionOn(other), options),
  ]);
  one.destroy();
  const errors = results.flatMap((result): unknown[] => (result.status === "rejected" ? [result.reason] : []));
  // The side that was not at fault only sees the connection close.
  if (errors.length > 0) throw errors.find((error) => errorCode(error) !== "ECONNRESET") ?? errors[0];
}

function streamPair(): [Duplex, Duplex] {
  const end = (peer: () => Duplex): Duplex =>
    new Duplex({
      read: () => undefined,
      write: (chunk: Buffer, _encoding, done) => {
        const copy = Buffer.from(chunk);
        setImmediate(() => peer().push(copy));
        done();
      },
      destroy: (_error, done) => {
        setImmediate(() => peer().destroy());
        done(null);
      },
    });
  const pair: [Duplex, Duplex] = [end(() => pair[1]), end(() => pair[0])];
  return pair;
}

/** Has only what a handshake uses. */
function connectionOn(socket: Duplex): Connection {
  return { socket, remoteHost: "localhost", remotePort: 0, continueOn: () => undefined } as unknown as Connection;
}
