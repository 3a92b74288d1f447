import { ErrorCode } from "../../protocol/error-codes.ts";
import { alterUserScramCredentials } from "../../protocol/messages/alter-user-scram-credentials.ts";
import { describeUserScramCredentials } from "../../protocol/messages/describe-user-scram-credentials.ts";
import type { ScramMechanism } from "../../security/sasl/mechanism.ts";
import { saltPassword, scramCode, scramMechanismOf } from "../../security/sasl/scram-credential.ts";
import { brokerError, isControllerMoving, retryCause, type KafkaClient } from "../kafka-client.ts";

/** The SCRAM credential APIs (KIP-554). Errors have the name of the broker's error code as their `code`. */

export interface ScramUser {
  readonly user: string;
  readonly credentials: readonly { readonly mechanism: ScramMechanism; readonly iterations: number }[];
  /** Set if the broker could not read the credentials. */
  readonly error?: string;
}

export interface ScramPassword {
  readonly mechanism: ScramMechanism;
  readonly password: string;
  readonly iterations: number;
}

/** Describes one user, or all. A user without a credential is left out. */
export async function describeScramUsers(client: KafkaClient, user?: string): Promise<ScramUser[]> {
  const users = user === undefined ? null : [{ name: user }];
  const { response } = await client.retry({ again: () => false }, () =>
    client.send("any", describeUserScramCredentials, () => ({ users })),
  );
  if (response.errorCode !== ErrorCode.NONE)
    throw brokerError("failed to describe users", response.errorCode, response.errorMessage);
  return response.results
    .filter(({ errorCode }) => errorCode !== ErrorCode.RESOURCE_NOT_FOUND)
    .map(({ user: name, credentialInfos, errorCode, errorMessage }) => ({
      user: name,
      credentials: credentialInfos.flatMap(({ mechanism: code, iterations }) => {
        const mechanism = scramMechanismOf(code);
        return mechanism === undefined ? [] : [{ mechanism, iterations }];
      }),
      ...(errorCode !== ErrorCode.NONE && { error: errorMessage ?? `error code ${errorCode}` }),
    }));
}

/** With ZooKeeper, it makes all changes or none. The passwords are salted here, and do not leave this process. */
export async function alterScramUser(
  client: KafkaClient,
  name: string,
  { set = [], remove = [] }: { readonly set?: readonly ScramPassword[]; readonly remove?: readonly ScramMechanism[] },
): Promise<void> {
  const deletions = remove.map((mechanism) => ({ name, mechanism: scramCode(mechanism) }));
  const upsertions = await Promise.all(
    set.map(async ({ mechanism, password, iterations }) => ({
      name,
      mechanism: scramCode(mechanism),
      ...(await saltPassword(client.host, mechanism, password, iterations)),
    })),
  );
  const { response } = await client.retry(
    {
      again: (reply) =>
        retryCause(
          "failed to change credentials",
          reply.response.results.map(({ errorCode }) => errorCode),
          isControllerMoving,
        ),
      onAgain: () => client.forgetController(),
    },
    () => client.send("controller", alterUserScramCredentials, () => ({ deletions, upsertions })),
  );
  // KRaft takes only one change of a user in each request. Removals come last, so that the user can log in throughout.
  const mechanisms = [...set.map(({ mechanism }) => mechanism), ...remove];
  const areDistinct = mechanisms.length > 1 && new Set(mechanisms).size === mechanisms.length;
  if (areDistinct && response.results[0]?.errorCode === ErrorCode.DUPLICATE_RESOURCE) {
    for (const one of set) await alterScramUser(client, name, { set: [one] });
    for (const one of remove) await alterScramUser(client, name, { remove: [one] });
    return;
  }
  for (const { errorCode, errorMessage } of response.results)
    if (errorCode !== ErrorCode.NONE) throw brokerError(`failed to change user ${name}`, errorCode, errorMessage);
}
