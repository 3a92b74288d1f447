import type { KafkaClient } from "../kafka/client/kafka-client.ts";
import { alterScramUser, describeScramUsers, type ScramUser } from "../kafka/client/admin/scram-users.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import { scramMechanisms, type ScramMechanism } from "../kafka/security/sasl/mechanism.ts";
import { ITERATIONS_MIN } from "../kafka/security/sasl/scram-credential.ts";
import { ignoreOperational, OperationalError } from "../lib/error.ts";
import type { Admin } from "./admin.ts";
import { refuseSlip } from "./rules/slip-texts.ts";
import { loginSlip } from "./rules/slips.ts";

/** The logic of the user commands. A user exists while it has a SCRAM credential. */

export interface NewPassword {
  readonly password: string;
  /** Default: both for a new user, and those that it has for an existing one. */
  readonly mechanisms?: readonly ScramMechanism[] | undefined;
  /** Default: what the credential had, or else the minimum. */
  readonly iterations?: number | undefined;
}

/** Throws ERR_USER_EXISTS if it does, and ERR_USAGE for a name that no ACL would match. */
export async function createUser(client: KafkaClient, user: string, given: NewPassword): Promise<ScramUser> {
  refuseSlip(loginSlip(user));
  if ((await describeScramUsers(client, user)).length > 0)
    throw new OperationalError("ERR_USER_EXISTS", `user ${user} already exists; set its password instead`);
  return writePassword(client, { user, credentials: [] }, given);
}

/** Replaces all of the user's credentials, so that the old password works with no mechanism. Throws ERR_NO_USER. */
export async function setPassword(client: KafkaClient, user: string, given: NewPassword): Promise<ScramUser> {
  return writePassword(client, await existingUser(client, user), given);
}

/** Odradek's brokers then close the user's connections. Throws ERR_NO_USER. */
export async function deleteUser(
  client: KafkaClient,
  user: string,
  { dryRun = false }: { readonly dryRun?: boolean | undefined } = {},
): Promise<void> {
  const { credentials, error } = await existingUser(client, user);
  if (error !== undefined) throw new OperationalError("ERR_USER", `user ${user}: ${error}`);
  if (!dryRun) await alterScramUser(client, user, { remove: credentials.map(({ mechanism }) => mechanism) });
}

/** The names in the controller's super.users. Undefined if it does not tell: Apache's brokers hide the value. */
export async function superUsers({ cluster }: Admin): Promise<string[] | undefined> {
  const described = await cluster
    .describeBrokers({ synonyms: true, keys: ["super.users"] }, "controller")
    .catch(ignoreOperational);
  const result = described?.[0];
  if (result?.code !== ErrorCode.NONE) return undefined;
  // The authorizer reads only the file.
  const inFile = result.entries[0]?.synonyms.find(({ source }) => source === "STATIC_BROKER_CONFIG");
  if (inFile?.value === null) return undefined;
  return (inFile?.value ?? "").split(";").flatMap((principal) => /^User:(.*)$/.exec(principal.trim())?.[1] ?? []);
}

/** Throws ERR_NO_USER. */
export async function existingUser(client: KafkaClient, user: string): Promise<ScramUser> {
  const [found] = await describeScramUsers(client, user);
  if (found === undefined) throw new OperationalError("ERR_NO_USER", `user ${user} does not exist`);
  return found;
}

async function writePassword(client: KafkaClient, before: ScramUser, given: NewPassword): Promise<ScramUser> {
  const had = new Map(before.credentials.map(({ mechanism, iterations }) => [mechanism, iterations]));
  const mechanisms = new Set(given.mechanisms ?? (had.size > 0 ? had.keys() : scramMechanisms));
  const credentials = [...mechanisms].map((mechanism) => ({
    mechanism,
    iterations: given.iterations ?? had.get(mechanism) ?? ITERATIONS_MIN,
  }));
  await alterScramUser(client, before.user, {
    set: credentials.map((credential) => ({ ...credential, password: given.password })),
    remove: [...had.keys()].filter((mechanism) => !mechanisms.has(mechanism)),
  });
  return { user: before.user, credentials };
}
