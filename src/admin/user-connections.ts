import { within } from "../host/wait.ts";
import type { KafkaClient } from "../kafka/client/kafka-client.ts";
import { describeCluster } from "../kafka/protocol/messages/describe-cluster.ts";
import { isScram } from "../kafka/security/sasl/mechanism.ts";
import { ignoreOperational } from "../lib/error.ts";
import { counted, lineIf, someOf } from "../lib/text/wording.ts";
import { clientText } from "./client-text.ts";

/** Who would be locked out if a SCRAM user lost its password. */
export interface UserConnections {
  readonly user: string;
  /** Those with the most connections come first. The asking client is not among them. */
  readonly clients: readonly { readonly clientHost: string; readonly clientId: string; readonly connections: number }[];
  /** Whether the asking client logs in with this user's password. */
  readonly isOwnLogin: boolean;
  /** The brokers that did not tell: Apache's, those of earlier releases, and those that refused or did not respond. */
  readonly unknownBrokers: readonly number[];
}

/** A broker that hangs must not delay the deletion of a user whose password has leaked. */
const WAIT_MS = 3000;

/** Asks every broker that the client knows, once. No operational failure rejects it. */
export async function surveyConnections(client: KafkaClient, users: readonly string[]): Promise<UserConnections[]> {
  if (users.length === 0) return [];
  const ids = client.brokerIds.toSorted((a, b) => a - b);
  const request = { includeClusterAuthorizedOperations: false, connectedUsers: users };
  const ask = (id: number) => client.send(id, describeCluster, () => request).catch(ignoreOperational);
  const replies = await Promise.all(ids.map((id) => within(client.host.timers, WAIT_MS, ask(id))));
  const unknownBrokers = ids.filter((_, index) => replies[index]?.response.listsConnections !== true);
  const byUser = Map.groupBy(
    replies.flatMap((reply) => reply?.response.connections ?? []),
    ({ user }) => user,
  );
  return users.map((user) => {
    const clients = [...Map.groupBy(byUser.get(user) ?? [], clientText).values()]
      .flatMap((all) =>
        all.slice(0, 1).map(({ clientHost, clientId }) => ({ clientHost, clientId, connections: all.length })),
      )
      .toSorted((a, b) => b.connections - a.connections);
    return { user, clients, isOwnLogin: client.user === user && isScram(client.saslMechanism ?? ""), unknownBrokers };
  });
}

export function locksOut({ clients, isOwnLogin }: UserConnections): boolean {
  return clients.length > 0 || isOwnLogin;
}

/** For a command that is about to change the users' passwords, or to delete them. */
export function connectionLines(surveyed: readonly UserConnections[]): string[] {
  const unknown = surveyed[0]?.unknownBrokers ?? [];
  return [
    ...surveyed.flatMap(({ user, clients, isOwnLogin }) => [
      ...lineIf(
        clients.length > 0,
        `user ${user} is in use by ${counted(clients.length, "client")}, whose logins fail after this change: ` +
          someOf(clients.map(clientText)),
      ),
      ...lineIf(isOwnLogin, `this command logs in as ${user}, so its own login fails after this change`),
    ]),
    ...lineIf(
      unknown.length > 0,
      `${unknown.length === 1 ? "broker" : "brokers"} ${someOf(unknown)} did not tell who is connected as ` +
        someOf(surveyed.map(({ user }) => user)),
    ),
  ];
}
