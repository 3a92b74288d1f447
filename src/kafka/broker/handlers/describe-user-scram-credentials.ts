import type { Input } from "../../../codec/schema.ts";
import { errorCode } from "../../../lib/error.ts";
import { onCluster } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { describeUserScramCredentials } from "../../protocol/messages/describe-user-scram-credentials.ts";
import { scramMechanisms } from "../../security/sasl/mechanism.ts";
import { decodeCredential, scramCode } from "../../security/sasl/scram-credential.ts";
import type { EntityConfig } from "../../znodes/config.ts";
import { readAllConfigs } from "../../znodes/entity-configs.ts";
import { desanitizeName, sanitizeName } from "../../znodes/names.ts";
import { userNameProblem } from "../../znodes/users.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

type Result = Input<typeof describeUserScramCredentials.response>["results"][number];

/**
 * DescribeUserScramCredentials, version 0. It reads ZooKeeper, so it shows every change that has been acknowledged. The
 * list of all users has their names, where Kafka 2.7.1 has the URL-encoded ones.
 * Source: AdminManager.describeUserScramCredentials.
 */
export function describeUserScramCredentialsRoute(zookeeper: ZooKeeperSession): Route {
  return route(
    describeUserScramCredentials,
    () => [onCluster("Describe")],
    async ({ users }, { pace, repeated }) => {
      const { configs } = await zookeeper.run(readAllConfigs("users"), { unlessStalled: true });
      const results =
        users === null || users.length === 0
          ? describeAll(configs)
          : await pace.map(users, (user) => describeAsked(user.name, configs, repeated?.has(user) === true));
      return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, errorMessage: null, results };
    },
  );
}

function describeAll(configs: ReadonlyMap<string, EntityConfig>): Result[] {
  return [...configs]
    .flatMap(([name, config]) => (name.includes("/") ? [] : (describe(userOf(name), config) ?? [])))
    .toSorted((a, b) => (a.user < b.user ? -1 : 1));
}

function describeAsked(user: string, configs: ReadonlyMap<string, EntityConfig>, isRepeated: boolean): Result {
  const problem = userNameProblem(user);
  if (problem !== undefined) return failure(user, ErrorCode.RESOURCE_NOT_FOUND, problem);
  if (isRepeated) {
    const message = `Cannot describe SCRAM credentials for the same user twice in a single request: ${user}`;
    return failure(user, ErrorCode.DUPLICATE_RESOURCE, message);
  }
  return (
    describe(user, configs.get(sanitizeName(user)) ?? new Map()) ??
    failure(user, ErrorCode.RESOURCE_NOT_FOUND, `Attempt to describe a user credential that does not exist: ${user}`)
  );
}

/** Undefined if the user has no credential. */
function describe(user: string, config: EntityConfig): Result | undefined {
  const credentialInfos = [];
  for (const mechanism of scramMechanisms.filter((one) => config.has(one))) {
    const credential = decodeCredential(config.get(mechanism) ?? "");
    if (credential === undefined)
      return failure(user, ErrorCode.UNKNOWN_SERVER_ERROR, `the ${mechanism} credential is malformed; set it again`);
    credentialInfos.push({ mechanism: scramCode(mechanism), iterations: credential.iterations });
  }
  return credentialInfos.length === 0
    ? undefined
    : { user, errorCode: ErrorCode.NONE, errorMessage: null, credentialInfos };
}

function failure(user: string, code: ErrorCode, errorMessage: string): Result {
  return { user, errorCode: code, errorMessage, credentialInfos: [] };
}

function userOf(sanitized: string): string {
  try {
    return desanitizeName(sanitized);
  } catch (error) {
    if (errorCode(error) !== "ERR_ZNODE_NAME") throw error;
    return sanitized;
  }
}
