import {
  constantName,
  OPERATION_CODES,
  parseName,
  PATTERN_TYPE_CODES,
  PERMISSION_CODES,
  RESOURCE_TYPE_CODES,
  type AclEntry,
  type AclPattern,
  type PatternType,
} from "../protocol/acls.ts";
import { badZnode, decodeJson, encodeJson, type ZnodeObject } from "./json.ts";

/** The znodes of ACLs. Source: ZkData.scala (ZkAclStore, ZkAclChangeStore), AclEntry.scala. */

/** Each has a child for every resource type, which has one for every name. */
export const ACL_ROOTS: Readonly<Record<PatternType, string>> = {
  Literal: "/kafka-acl",
  Prefixed: "/kafka-acl-extended/prefixed",
};

export const ACL_CHANGE_ROOTS: Readonly<Record<PatternType, string>> = {
  Literal: "/kafka-acl-changes",
  Prefixed: "/kafka-acl-extended-changes",
};

export const ACL_CHANGE_PREFIX = "acl_changes_";

export function aclTypePath({ patternType, resourceType }: Omit<AclPattern, "name">): string {
  return `${ACL_ROOTS[patternType]}/${resourceType}`;
}

export function aclPath(pattern: AclPattern): string {
  return `${aclTypePath(pattern)}/${pattern.name}`;
}

export function encodeAcls(entries: readonly AclEntry[]): Buffer {
  return encodeJson({
    version: 1,
    acls: entries.map(({ principal, permission, operation, host }) => ({
      principal,
      permissionType: permission,
      operation,
      host,
    })),
  });
}

export function decodeAcls(path: string, data: Buffer | null): AclEntry[] {
  if (data === null || data.length === 0) return [];
  const json = decodeJson(path, data);
  if (json.int("version") !== 1) throw json.bad("version", "1");
  return json.objects("acls").map((acl) => ({
    principal: acl.text("principal"),
    host: acl.text("host"),
    operation: named(acl, "operation", OPERATION_CODES),
    permission: named(acl, "permissionType", PERMISSION_CODES),
  }));
}

export function encodeAclChange({ resourceType, name, patternType }: AclPattern): Buffer {
  return patternType === "Literal"
    ? Buffer.from(`${constantName(resourceType)}:${name}`)
    : encodeJson({
        version: 1,
        resourceType: constantName(resourceType),
        name,
        patternType: constantName(patternType),
      });
}

export function decodeAclChange(path: string, data: Buffer | null): AclPattern {
  if (path.startsWith(`${ACL_CHANGE_ROOTS.Prefixed}/`)) {
    const json = decodeJson(path, data);
    return {
      resourceType: named(json, "resourceType", RESOURCE_TYPE_CODES),
      name: json.text("name"),
      patternType: named(json, "patternType", PATTERN_TYPE_CODES),
    };
  }
  const [, type = "", name = ""] = /^([^:]*):(.*)$/s.exec(data?.toString() ?? "") ?? [];
  const resourceType = parseName(RESOURCE_TYPE_CODES, type);
  if (resourceType === undefined) throw badZnode(path, "not RESOURCE_TYPE:name");
  return { resourceType, name, patternType: "Literal" };
}

function named<Name extends string>(json: ZnodeObject, key: string, codes: Readonly<Record<Name, number>>): Name {
  const name = parseName(codes, json.text(key));
  if (name === undefined) throw json.bad(key, `one of ${Object.keys(codes).join(", ")}`);
  return name;
}
