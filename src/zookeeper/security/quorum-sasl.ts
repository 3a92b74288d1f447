import type { HeldConnection } from "../../host/held-connection.ts";
import type { Random } from "../../host/random.ts";
import type { Secret } from "../../lib/config/key.ts";
import { QUORUM_AUTH_MAGIC, quorumAuthPacket, QuorumAuthStatus } from "../protocol/quorum.ts";
import {
  authenticationError,
  DigestClient,
  DigestServer,
  QUORUM_SERVICE,
  TOKEN_BYTES_MAX,
  type DigestLogin,
} from "./digest-md5.ts";

/** SASL between members. Sources: SaslQuorumAuthLearner, SaslQuorumAuthServer. */

/** The magic number, the status and the token's length. */
const HEAD_BYTES = 16;
const NO_TOKEN = Buffer.alloc(0);

function send(connection: HeldConnection, status: number, token: Buffer): void {
  connection.write(quorumAuthPacket.encode({ magic: QUORUM_AUTH_MAGIC, status, token }));
}

async function receive(connection: HeldConnection): Promise<{ readonly status: number; readonly token: Buffer }> {
  const head = await connection.take(HEAD_BYTES);
  const length = Math.max(0, head.readInt32BE(12));
  if (head.readBigInt64BE(0) !== BigInt.asIntN(64, QUORUM_AUTH_MAGIC) || length > TOKEN_BYTES_MAX)
    throw authenticationError("the peer does not use SASL: set quorum.auth.enableSasl=true on every member");
  return { status: head.readInt32BE(8), token: await connection.take(length) };
}

/** Whether the peer's next bytes begin an exchange. */
export async function offersSasl(connection: HeldConnection): Promise<boolean> {
  return (await connection.peek(8)).readBigInt64BE(0) === BigInt.asIntN(64, QUORUM_AUTH_MAGIC);
}

/** For the side that dialled. Rejects with ERR_AUTHENTICATION, or as the connection does. */
export async function proveIdentity(connection: HeldConnection, login: DigestLogin, random: Random): Promise<void> {
  const client = new DigestClient(QUORUM_SERVICE, login, random);
  for (let token: Buffer | undefined = NO_TOKEN; token !== undefined;) {
    send(connection, QuorumAuthStatus.inProgress, token);
    const response = await receive(connection);
    if (response.status === QuorumAuthStatus.error)
      throw authenticationError(`the peer refused the user ${login.user}: compare the members' JAAS files`);
    token = client.evaluate(response.token);
  }
}

/** For the side that accepted. Rejects with ERR_AUTHENTICATION, or as the connection does. */
export async function checkIdentity(
  connection: HeldConnection,
  passwords: ReadonlyMap<string, Secret>,
  random: Random,
): Promise<void> {
  const server = new DigestServer(QUORUM_SERVICE, passwords, random);
  while (server.user === undefined) {
    const { token } = await receive(connection);
    try {
      const response = server.evaluate(token);
      send(connection, server.user === undefined ? QuorumAuthStatus.inProgress : QuorumAuthStatus.success, response);
    } catch (error) {
      send(connection, QuorumAuthStatus.error, NO_TOKEN);
      throw error;
    }
  }
}
