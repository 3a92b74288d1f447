import { aclsThroughBrokers, listAcls } from "../../admin/acls.ts";
import { listQuotas } from "../../admin/quotas.ts";
import { describeScramUsers } from "../../kafka/client/scram-users.ts";
import { isScram } from "../../kafka/security/sasl/mechanism.ts";
import { readAllConfigs } from "../../kafka/znodes/entity-configs.ts";
import { desanitizeName } from "../../kafka/znodes/names.ts";
import { errorCode, isOperational, toError } from "../../lib/error.ts";
import { inCluster } from "../cluster-reads.ts";
import { encodeJson, USERS, writeJson, type UserCredentials } from "../format/manifest.ts";
import type { Transfer } from "../transfer.ts";
import type { Store } from "./store.ts";

/** Copies the users, ACLs and quotas. What cannot be read stays as the run before found it. */
export async function saveAccess(transfer: Transfer, store: Store): Promise<void> {
  const { client } = transfer.admin;
  const { manifest } = store;
  const read = <T>(what: string, request: Promise<T>): Promise<T | undefined> =>
    request.catch((error: unknown) => {
      if (!isOperational(error)) throw error;
      const line = `The ${what} were not copied: ${toError(error).message}.`;
      // Whoever backs up single topics need not have rights on the cluster.
      if (errorCode(error) === "CLUSTER_AUTHORIZATION_FAILED" && transfer.options.topics !== undefined)
        transfer.notice(line);
      else if (errorCode(error) !== "SECURITY_DISABLED") transfer.problems.push(line);
      return undefined;
    });
  manifest.acls = (await read("ACLs", listAcls(aclsThroughBrokers(client), [{}]))) ?? manifest.acls;
  manifest.quotas = (await read("quotas", listQuotas(client))) ?? manifest.quotas;
  const described = await read("users", describeScramUsers(client));
  if (described === undefined) return;
  const names = described.map(({ user }) => user).toSorted();
  const found = names.length === 0 ? [] : await readCredentials(transfer, manifest.clusterId);
  if (found !== undefined) {
    if (found.length > 0) await writeJson(client.host.disk, store.root, USERS, encodeJson(found));
    const copied = new Set(found.map(({ name }) => name));
    manifest.users = names.map((name) => ({ name, copied: copied.has(name) }));
  } else {
    const earlier = new Set(manifest.users.filter(({ copied }) => copied).map(({ name }) => name));
    manifest.users = names.map((name) => ({ name, copied: earlier.has(name) }));
  }
  const missed = found === undefined ? names : manifest.users.filter(({ copied }) => !copied).map(({ name }) => name);
  if (missed.length > 0)
    transfer.notice(
      `The passwords of these users were not copied: ${missed.join(", ")}. Only ZooKeeper gives them out: ` +
        "add --zookeeper, or create the users again after a restore.",
    );
}

async function readCredentials(transfer: Transfer, clusterId: string | null): Promise<UserCredentials[] | undefined> {
  const { zookeeper } = transfer.options;
  if (zookeeper === undefined) return undefined;
  try {
    const { configs } = await zookeeper.run(inCluster(clusterId, readAllConfigs("users")));
    return [...configs].flatMap(([name, config]) => {
      const credentials = [...config].filter(([key]) => isScram(key));
      return credentials.length === 0
        ? []
        : { name: desanitizeName(name), credentials: Object.fromEntries(credentials) };
    });
  } catch (error) {
    if (!isOperational(error)) throw error;
    const line = `Failed to read the users from ZooKeeper: ${toError(error).message}.`;
    if (zookeeper.required) transfer.problems.push(line);
    else transfer.notice(line);
    return undefined;
  }
}
