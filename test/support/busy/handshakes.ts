import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { Duplex } from "node:stream";
import { connect as connectTls } from "node:tls";
import { API_VERSIONS, ReplayConnection, REQUEST_MS_MAX } from "./replay-connection.ts";

/**
 * Begins `count` TLS handshakes at once, and returns the most that the broker answers within one round trip of an open
 * connection. They end at the broker's first flight, which is its costly step. A client that completed them would be as
 * slow as the broker, and so pace them itself.
 */
export async function mostHandshakesPerRoundTrip(
  address: string,
  { tlsPort, count }: { readonly tlsPort: number; readonly count: number },
): Promise<number> {
  const hello = await clientHello();
  const open = new ReplayConnection(address);
  const sockets: Socket[] = [];
  const handshakes = { answered: 0, most: 0 };
  const shakeHands = async (socket: Socket): Promise<void> => {
    socket.write(hello);
    await once(socket, "data", { signal: AbortSignal.timeout(REQUEST_MS_MAX) });
    handshakes.answered++;
    socket.destroy();
  };
  const probe = async (): Promise<void> => {
    while (handshakes.answered < count) {
      const before = handshakes.answered;
      await open.send(API_VERSIONS);
      handshakes.most = Math.max(handshakes.most, handshakes.answered - before);
    }
  };
  try {
    while (sockets.length < count) {
      const socket = connect(tlsPort, "127.0.0.1");
      sockets.push(socket);
      await once(socket, "connect");
      // Gives the broker a turn in which to accept it.
      await open.send(API_VERSIONS);
    }
    await Promise.all([...sockets.map(shakeHands), probe()]);
    return handshakes.most;
  } finally {
    open.close();
    for (const socket of sockets) socket.destroy();
  }
}

async function clientHello(): Promise<Buffer> {
  const wire: Duplex = new Duplex({ read: () => undefined, write: (chunk: Buffer) => wire.emit("hello", chunk) });
  const written = once(wire, "hello");
  const client = connectTls({ socket: wire });
  const [hello] = (await written) as [Buffer];
  client.destroy();
  return hello;
}
