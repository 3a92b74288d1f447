import type { HeldConnection } from "../../host/held-connection.ts";
import type { Host } from "../../host/host.ts";
import { QUORUM_AUTH_MAGIC, quorumAuthPacket, QuorumAuthStatus } from "../protocol/quorum.ts";
import { authenticationError, QUORUM_SERVICE, TOKEN_BYTES_MAX } from "./digest-md5.ts";
import {
  digestExchange,
  kerberosExchange,
  serverExchange,
  tokenBytesMax,
  type SaslLogin,
  type SaslUsers,
} from "./sasl.ts";

/** SASL between members. Sources: SaslQuorumAuthLearner, SaslQuorumAuthServer. */

/** The magic number, the status and the token's length. */
const HEAD_BYTES = 16;
const NO_TOKEN = Buffer.alloc(0);

function send(connection: HeldConnection, status: number, token: Buffer): void {
  connection.write(quorumAuthPacket.encode({ magic: QUORUM_AUTH_MAGIC, status, token }));
}

async function receive(
  connection: HeldConnection,
  bytesMax: number,
): Promise<{ readonly status: number; readonly token: Buffer }> {
  const head = await connection.take(HEAD_BYTES);
  const length = Math.max(0, head.readInt32BE(12));
  if (head.readBigInt64BE(0) !== BigInt.asIntN(64, QUORUM_AUTH_MAGIC) || length > bytesMax)
    throw authenticationError("the peer does not use SASL: set quorum.auth.enableSasl=true on every member");
  return { status: head.readInt32BE(8), token: await connection.take(length) };
}

/** Whether the peer's next bytes begin an exchange. */
export async function offersSasl(connection: HeldConnection): Promise<boolean> {
  return (await connection.peek(8)).readBigInt64BE(0) === BigInt.asIntN(64, QUORUM_AUTH_MAGIC);
}

/** For the side that dialled. Rejects with a login failure, or as the connection does. */
export async function proveIdentity(
  host: Host,
  connection: HeldConnection,
  login: SaslLogin,
  peerHost: string,
): Promise<void> {
  const client =
    "kerberos" in login
      ? await kerberosExchange(host, login, { host: peerHost })
      : digestExchange(
          host,
          QUORUM_SERVICE,
          login,
          `the peer refused the user ${login.user}: compare the members' JAAS files`,
        );
  for (let token: Buffer | undefined = client.firstToken; token !== undefined;) {
    send(connection, QuorumAuthStatus.inProgress, token);
    const response = await receive(connection, TOKEN_BYTES_MAX);
    if (response.status === QuorumAuthStatus.error) throw authenticationError(client.refused());
    token = await client.evaluate(response.token);
  }
}

/** For the side that accepted. Rejects with a login failure, or as the connection does. */
export async function checkIdentity(host: Host, connection: HeldConnection, users: SaslUsers): Promise<void> {
  const exchange = serverExchange(host, QUORUM_SERVICE, users);
  for (let isDone = false; !isDone;) {
    const { token } = await receive(connection, tokenBytesMax(users));
    try {
      const reply = await exchange(token);
      isDone = reply.user !== undefined;
      send(connection, isDone ? QuorumAuthStatus.success : QuorumAuthStatus.inProgress, reply.token ?? NO_TOKEN);
    } catch (error) {
      send(connection, QuorumAuthStatus.error, NO_TOKEN);
      throw error;
    }
  }
}
