import { parseConfigs, type ConfigEdit } from "../../admin/configs.ts";
import type { Host } from "../../host/host.ts";
import type { ScramPassword, ScramUser } from "../../kafka/client/admin/scram-users.ts";
import { isScram, type ScramMechanism } from "../../kafka/security/sasl/mechanism.ts";
import {
  credentialOf,
  encodeCredential,
  ITERATIONS_MAX,
  ITERATIONS_MIN,
  saltPassword,
} from "../../kafka/security/sasl/scram-credential.ts";
import { ignoreOperational, UsageError } from "../../lib/error.ts";

/** SCRAM credentials in kafka-configs.sh. Source of the outputs: ConfigCommand.scala of Apache Kafka 2.7.1. */

export function credentialsLine({ user, credentials, error }: ScramUser): string {
  const shown = credentials.map(({ mechanism, iterations }) => `${mechanism}=iterations=${iterations}`).join(", ");
  return error === undefined
    ? `SCRAM credential configs for user-principal '${user}' are ${shown}`
    : `Error retrieving SCRAM credential configs for user-principal '${user}': ${error}`;
}

/** Like `parseConfigs`, but its error quotes nothing: any part of the text may be a password. */
export function parseUserConfigs(text: string, option: string): Map<string, string> {
  try {
    return parseConfigs(text, option);
  } catch (error) {
    ignoreOperational(error);
    throw new UsageError(`${option}: expected name=value pairs, with a credential in brackets: SCRAM-SHA-512=[...]`);
  }
}

/** The part of the edit that is about credentials. */
export function credentialChanges(edit: ConfigEdit): { set: ScramPassword[]; remove: ScramMechanism[] } {
  return {
    set: [...edit.set].flatMap(([key, value]) => (isScram(key) ? [parsePassword(key, value)] : [])),
    remove: edit.unset.filter(isScram),
  };
}

/** The credentials as a user's znode holds them. */
export async function storedCredentials(host: Host, passwords: readonly ScramPassword[]): Promise<Map<string, string>> {
  const credentials = new Map<string, string>();
  for (const { mechanism, password, iterations } of passwords) {
    const salted = await saltPassword(host, mechanism, password, iterations);
    credentials.set(mechanism, encodeCredential(credentialOf(mechanism, salted)));
  }
  return credentials;
}

function parsePassword(mechanism: ScramMechanism, text: string): ScramPassword {
  const [, count = "-1", password = ""] = /^(?:iterations=(-?\d+),)?password=(.*)$/s.exec(text) ?? [];
  if (password === "")
    throw new UsageError(`${mechanism}: expected a password in brackets, optionally after iterations=N,`);
  const iterations = count === "-1" ? ITERATIONS_MIN : Number(count);
  if (iterations < ITERATIONS_MIN || iterations > ITERATIONS_MAX)
    throw new UsageError(`${mechanism}: expected ${ITERATIONS_MIN} to ${ITERATIONS_MAX} iterations`);
  return { mechanism, password, iterations };
}
