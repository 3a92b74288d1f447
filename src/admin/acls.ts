import { brokerError, type KafkaClient } from "../kafka/client/kafka-client.ts";
import { aclFromFields, aclToFields, filterToFields } from "../kafka/protocol/acl-fields.ts";
import { entryKey, patternKey, type Acl, type AclFilter } from "../kafka/protocol/acls.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import { createAcls } from "../kafka/protocol/messages/create-acls.ts";
import { deleteAcls } from "../kafka/protocol/messages/delete-acls.ts";
import { describeAcls } from "../kafka/protocol/messages/describe-acls.ts";
import { addAcls, findAcls, removeAcls } from "../kafka/znodes/acl-operations.ts";
import type { ZooKeeperSession } from "../kafka/znodes/zookeeper-session.ts";

/** A cluster's ACLs. `add` and `remove` reject with the first failure, and the other changes may have been made. */
export interface AclAdmin {
  find(filter: AclFilter): Promise<Acl[]>;
  add(acls: readonly Acl[]): Promise<void>;
  /** Resolves with the removed ACLs. */
  remove(filters: readonly AclFilter[]): Promise<Acl[]>;
}

/** All requests go to the controller, so that a listing shows the changes made before it. */
export function aclsThroughBrokers(client: KafkaClient): AclAdmin {
  const send: KafkaClient["send"] = (to, api, request) =>
    client.retry({ again: () => false }, () => client.send(to, api, request));
  return {
    find: async (filter) => {
      const { response } = await send("controller", describeAcls, () => filterToFields(filter));
      throwIfRefused("failed to list ACLs", response);
      return response.resources.flatMap((resource) =>
        resource.acls.map((acl) => aclFromFields({ ...resource, ...acl })),
      );
    },
    add: async (acls) => {
      const creations = acls.map(aclToFields).map((fields) => ({ ...fields, resourcePatternType: fields.patternType }));
      const { response } = await send("controller", createAcls, () => ({ creations }));
      for (const result of response.results) throwIfRefused("failed to add an ACL", result);
    },
    remove: async (filters) => {
      const { response } = await send("controller", deleteAcls, () => ({ filters: filters.map(filterToFields) }));
      return response.filterResults.flatMap((result) => {
        for (const outcome of [result, ...result.matchingAcls]) throwIfRefused("failed to remove ACLs", outcome);
        return result.matchingAcls.map(aclFromFields);
      });
    },
  };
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
