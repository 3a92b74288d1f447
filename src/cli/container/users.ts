import type { Login } from "../../run/container/logins.ts";
import type { Host } from "../../host/host.ts";
import { connectToZooKeeper, openSession } from "../../kafka/broker/startup/zookeeper.ts";
import type { LoadedBroker } from "../../kafka/config/load.ts";
import { scramMechanisms } from "../../kafka/security/sasl/mechanism.ts";
import {
  credentialOf,
  encodeCredential,
  ITERATIONS_MIN,
  saltPassword,
} from "../../kafka/security/sasl/scram-credential.ts";
import { changeUser, userNameProblem } from "../../kafka/znodes/users.ts";
import { UsageError } from "../../lib/error.ts";
import { loadZooKeeperSecurity } from "../../zookeeper/client/security.ts";

/** Writes to ZooKeeper itself, because the brokers may need one of these users to reach each other. */
export async function storeScramUsers(
  host: Host,
  { config, static: properties, environment = {} }: LoadedBroker,
  users: readonly Login[],
): Promise<void> {
  const connection = connectToZooKeeper(host, config, await loadZooKeeperSecurity(host, properties, environment));
  try {
    const session = await openSession(config, connection.client);
    for (const { name, password } of users) {
      const problem = userNameProblem(name);
      if (problem !== undefined) throw new UsageError(`KAFKA_CLIENT_USERS: ${problem}`);
      const credentials = new Map<string, string>();
      for (const mechanism of scramMechanisms) {
        const salted = await saltPassword(host, mechanism, password, ITERATIONS_MIN);
        credentials.set(mechanism, encodeCredential(credentialOf(mechanism, salted)));
      }
      await session.run(changeUser(name, credentials, []));
    }
  } finally {
    await connection.close();
  }
}
