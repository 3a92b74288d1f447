import { parseConfigs, type ConfigEdit } from "../../admin/configs.ts";
import { alterScramUser, describeScramUsers, type ScramPassword } from "../../kafka/client/scram-users.ts";
import { isScram, scramMechanisms, type ScramMechanism } from "../../kafka/security/sasl/mechanism.ts";
import {
  credentialOf,
  encodeCredential,
  ITERATIONS_MAX,
  ITERATIONS_MIN,
  saltPassword,
} from "../../kafka/security/sasl/scram-credential.ts";
import { readAllConfigs } from "../../kafka/znodes/entity-configs.ts";
import { defaultEntity, desanitizeName } from "../../kafka/znodes/names.ts";
import { createPersistentPaths, readConfig } from "../../kafka/znodes/operations.ts";
import { changeUser, userEntity, userNameProblem } from "../../kafka/znodes/users.ts";
import { ZooKeeperSession } from "../../kafka/znodes/zookeeper-session.ts";
import { withAdmin, type AdminIo } from "../admin-session.ts";
import { sessionOptions } from "./admin-script.ts";
import type { GivenOptions } from "./jopt.ts";
import { usage } from "./script.ts";
import { withZooKeeper } from "./with-zookeeper.ts";

/**
 * kafka-configs.sh for users. With --zookeeper it needs no broker, so that the brokers' own user can be made first.
 * Source of the outputs: ConfigCommand.scala of Apache Kafka 2.7.1.
 */

const ZOOKEEPER_MS_MAX = 30_000;

export async function describeUsers(user: string | undefined, options: GivenOptions, io: AdminIo): Promise<void> {
  const connect = options.one("zookeeper");
  if (connect !== undefined) {
    await inZooKeeper(connect, io, (zookeeper) => describeZnodes(zookeeper, user, io));
    return;
  }
  const users = await withAdmin(io, await sessionOptions(options, io), ({ client }) =>
    describeScramUsers(client, user),
  );
  for (const { user: name, credentials, error } of users) {
    const shown = credentials.map(({ mechanism, iterations }) => `${mechanism}=iterations=${iterations}`).join(", ");
    io.out(
      error === undefined
        ? `SCRAM credential configs for user-principal '${name}' are ${shown}`
        : `Error retrieving SCRAM credential configs for user-principal '${name}': ${error}`,
    );
  }
}

async function describeZnodes(zookeeper: ZooKeeperSession, user: string | undefined, io: AdminIo): Promise<void> {
  const print = (entity: string, config: ReadonlyMap<string, string>): void =>
    io.out(`Configs for ${entity} are ${[...config].map(([key, value]) => `${key}=${value}`).join(",")}`);
  if (user !== undefined) {
    print(`user-principal '${user}'`, await zookeeper.run(readConfig(userEntity(checkedName(user)))));
    return;
  }
  const { configs, errors } = await zookeeper.run(readAllConfigs("users"));
  for (const [name, config] of configs)
    if (config.size > 0 && !name.includes("/"))
      print(name === defaultEntity ? "default user-principal" : `user-principal '${desanitizeName(name)}'`, config);
  for (const error of errors) io.err(error.message);
}

/** Like `parseConfigs`, but its error quotes nothing: any part of the text may be a password. */
export function parseUserConfigs(text: string, option: string): Map<string, string> {
  try {
    return parseConfigs(text, option);
  } catch {
    throw usage(`${option}: expected name=value pairs, with a credential in brackets: SCRAM-SHA-512=[...]`);
  }
}

export async function alterUser(user: string, edit: ConfigEdit, options: GivenOptions, io: AdminIo): Promise<void> {
  checkedName(user);
  const set = [...edit.set].map(([key, value]) => parsePassword(mechanismOf(key), value));
  const remove = edit.unset.map(mechanismOf);
  const connect = options.one("zookeeper");
  if (connect === undefined) {
    await withAdmin(io, await sessionOptions(options, io), ({ client }) =>
      alterScramUser(client, user, { set, remove }),
    );
    io.out(`Completed updating config for user ${user}.`);
    return;
  }
  const credentials = new Map<string, string>();
  for (const { mechanism, password, iterations } of set) {
    const salted = await saltPassword(io.host, mechanism, password, iterations);
    credentials.set(mechanism, encodeCredential(credentialOf(mechanism, salted)));
  }
  await inZooKeeper(connect, io, async (zookeeper) => {
    // If this fails, so does the next step, with a better message.
    await zookeeper.client.createChroot();
    await zookeeper.run(createPersistentPaths());
    await zookeeper.run(changeUser(user, credentials, remove));
  });
  io.out(`Completed updating config for entity: user-principal '${user}'.`);
}

function inZooKeeper(
  connect: string,
  io: AdminIo,
  work: (zookeeper: ZooKeeperSession) => Promise<void>,
): Promise<void> {
  return withZooKeeper(connect, ZOOKEEPER_MS_MAX, io.host, (client) => work(new ZooKeeperSession(client)));
}

function checkedName(user: string): string {
  const problem = userNameProblem(user);
  if (problem !== undefined) throw usage(problem);
  return user;
}

/** The key is not quoted: after a missing bracket it may be part of a password. */
function mechanismOf(key: string): ScramMechanism {
  if (isScram(key)) return key;
  throw usage(`a user's configs are ${scramMechanisms.join(" and ")}; quotas are not supported yet`);
}

function parsePassword(mechanism: ScramMechanism, text: string): ScramPassword {
  const [, count = "-1", password = ""] = /^(?:iterations=(-?\d+),)?password=(.*)$/s.exec(text) ?? [];
  if (password === "") throw usage(`${mechanism}: expected a password in brackets, optionally after iterations=N,`);
  const iterations = count === "-1" ? ITERATIONS_MIN : Number(count);
  if (iterations < ITERATIONS_MIN || iterations > ITERATIONS_MAX)
    throw usage(`${mechanism}: expected ${ITERATIONS_MIN} to ${ITERATIONS_MAX} iterations`);
  return { mechanism, password, iterations };
}
