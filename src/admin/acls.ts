import { brokerError, type KafkaClient } from "../kafka/client/kafka-client.ts";
import {
  aclFromFields,
  aclToFields,
  filterToFields,
  hasKnownCodes,
  type AclFields,
} from "../kafka/protocol/acl-fields.ts";
import { entryKey, patternKey, type Acl, type AclFilter } from "../kafka/protocol/acls.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import { createAcls } from "../kafka/protocol/messages/create-acls.ts";
import { deleteAcls } from "../kafka/protocol/messages/delete-acls.ts";
import { describeAcls } from "../kafka/protocol/messages/describe-acls.ts";
import { addAcls, findAcls, removeAcls } from "../kafka/znodes/acl-operations.ts";
import type { ZooKeeperSession } from "../kafka/znodes/zookeeper-session.ts";
import { batchesOf, pushAll } from "../lib/collections/lists.ts";
import { lineIf, someOf } from "../lib/text/wording.ts";

/** A cluster's ACLs. `add` and `remove` reject with the first failure, and the other changes may have been made. */
export interface AclAdmin {
  find(filter: AclFilter): Promise<Acl[]>;
  add(acls: readonly Acl[]): Promise<void>;
  /** Resolves with the removed ACLs. */
  remove(filters: readonly AclFilter[]): Promise<Acl[]>;
}

const ACLS_PER_REQUEST = 200;

/**
 * All requests go to the controller, so that a listing shows the changes made before it. Results leave out the ACLs that only
 * a newer Kafka has, and `newer` collects their descriptions.
 */
export function aclsThroughBrokers(client: KafkaClient, newer?: Set<string>): AclAdmin {
  const send: KafkaClient["send"] = (to, api, request) =>
    client.retry({ again: () => false }, () => client.send(to, api, request));
  const known = (fields: AclFields): Acl[] => {
    if (hasKnownCodes(fields)) return [aclFromFields(fields)];
    newer?.add(`${fields.principal} on ${fields.resourceName}`);
    return [];
  };
  return {
    find: async (filter) => {
      const { response } = await send("controller", describeAcls, () => filterToFields(filter));
      throwIfRefused("failed to list ACLs", response);
      return response.resources.flatMap((resource) => resource.acls.flatMap((acl) => known({ ...resource, ...acl })));
    },
    add: async (acls) => {
      const all = acls.map(aclToFields).map((fields) => ({ ...fields, resourcePatternType: fields.patternType }));
      for (const creations of batchesOf(all, ACLS_PER_REQUEST)) {
        const { response } = await send("controller", createAcls, () => ({ creations }));
        for (const result of response.results) throwIfRefused("failed to add an ACL", result);
      }
    },
    remove: async (all) => {
      const removed: Acl[] = [];
      for (const filters of batchesOf(all.map(filterToFields), ACLS_PER_REQUEST)) {
        const { response } = await send("controller", deleteAcls, () => ({ filters }));
        for (const result of response.filterResults) {
          for (const outcome of [result, ...result.matchingAcls]) throwIfRefused("failed to remove ACLs", outcome);
          pushAll(removed, result.matchingAcls.flatMap(known));
        }
      }
      return removed;
    },
  };
}

/** A line about the ACLs that `aclsThroughBrokers` has left out, if there are any. */
export function newerAclLines(newer: ReadonlySet<string>): string[] {
  return lineIf(
    newer.size > 0,
    `ACLs with an operation or a resource that only a newer Kafka has are left out: ${someOf([...newer])}. ` +
      "That Kafka's own kafka-acls.sh manages them",
  );
}

/** Needs no broker, so it can create the first ACLs of a cluster. */
export function aclsInZooKeeper(zookeeper: Pick<ZooKeeperSession, "run">): AclAdmin {
  return {
    find: (filter) => zookeeper.run(findAcls(filter)),
    add: async (acls) => {
      for (const error of await zookeeper.run(addAcls(acls))) if (error !== undefined) throw error;
    },
    remove: async (filters) =>
      (await zookeeper.run(removeAcls(filters))).flatMap(({ deleted, error }) => {
        if (error !== undefined) throw error;
        return deleted;
      }),
  };
}

/** The ACLs that match any of the filters, each once, sorted by resource. */
export async function listAcls(admin: AclAdmin, filters: readonly AclFilter[]): Promise<Acl[]> {
  const found = (await Promise.all(filters.map((filter) => admin.find(filter)))).flat();
  return [...new Map(found.map((acl) => [`${patternKey(acl)}\0${entryKey(acl)}`, acl]))]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([, acl]) => acl);
}

function throwIfRefused(what: string, outcome: { errorCode: number; errorMessage: string | null }): void {
  if (outcome.errorCode !== ErrorCode.NONE) throw brokerError(what, outcome.errorCode, outcome.errorMessage);
}
