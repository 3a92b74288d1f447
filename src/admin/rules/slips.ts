import {
  aclHost,
  isIpAddress,
  ANY_PRINCIPAL,
  SUPPORTED_OPERATIONS,
  WILDCARD,
  type Acl,
  type AclPattern,
  type ResourceType,
} from "../../kafka/protocol/acls.ts";
import type { QuotaEntity } from "../../kafka/protocol/quotas.ts";
import { topicNameProblem } from "../../kafka/protocol/topic-name.ts";
import { hasUnnamedAttribute, isSubject, isSubjectPart, javaSubject } from "./subjects.ts";

/**
 * Finds the names that brokers store without complaint, but that no request has. They are explained and never corrected,
 * because that would turn an idle rule into a live one. The console's pages use this file too.
 */

export type SlipKind =
  | "spelling"
  | "invisible"
  | "subject"
  | "subjectPart"
  | "attribute"
  | "several"
  | "empty"
  | "pattern"
  | "prefix"
  | "prefixOfAll"
  | "default"
  | "topicName"
  | "address"
  | "operation";

export interface Slip {
  readonly kind: SlipKind;
  readonly written: string;
  /** What to write instead. Empty for the kinds that have no such text. */
  readonly meant: string;
  /** Set for an operation. */
  readonly resourceType?: ResourceType;
}

export interface PlacedSlip extends Slip {
  readonly field: "principal" | "name" | "host" | "operation" | "user" | "clientId";
}

function slip(kind: SlipKind, written: string, meant = ""): Slip {
  return { kind, written, meant };
}

function placed(field: PlacedSlip["field"], found: Slip | undefined): PlacedSlip | undefined {
  return found && { ...found, field };
}

export function aclSlip(acl: Acl): PlacedSlip | undefined {
  return (
    placed("principal", principalSlip(acl.principal)) ??
    placed("name", resourceSlip(acl)) ??
    placed("host", hostSlip(acl.host)) ??
    operationSlip(acl)
  );
}

export function quotaSlip({ user, clientId }: QuotaEntity): PlacedSlip | undefined {
  const slipOf = (name: string | null | undefined, find: (name: string) => Slip | undefined): Slip | undefined => {
    if (name === null || name === undefined) return undefined;
    return /^(?:User:)?(?:\*|[<(]default[>)])$/.test(name) ? slip("default", name) : find(name);
  };
  return (
    placed("user", slipOf(user, userSlip)) ??
    placed(
      "clientId",
      slipOf(clientId, (name) => characterSlip(name) ?? starSlip(name)),
    )
  );
}

const USER_TYPE = /^(?:\s*user\s*[:：])+\s*/i;
/** Apache's brokers can have plug-ins with further types, such as Group. */
const OTHER_TYPE = /^(?!Users?:|USERS?:)[A-Z]\w*:/;

export function principalSlip(principal: string): Slip | undefined {
  if (principal === ANY_PRINCIPAL) return undefined;
  if (OTHER_TYPE.test(principal) && !isSubject(principal)) return characterSlip(principal);
  const name = principal.replace(/^users:/i, "").replace(USER_TYPE, "");
  const found = name === WILDCARD ? undefined : userSlip(name);
  if (found !== undefined) return slip(found.kind, principal, found.meant && `User:${found.meant}`);
  return principal === `User:${name}` ? undefined : slip("spelling", principal, `User:${name}`);
}

/** Logins and quotas have the bare name, unlike ACLs. */
export function loginSlip(name: string): PlacedSlip | undefined {
  const bare = name.replace(USER_TYPE, "");
  if (bare.trim() === "") return placed("user", slip("empty", name));
  return placed("user", bare === name ? characterSlip(name) : slip("spelling", name, bare));
}

function userSlip(name: string): Slip | undefined {
  const hasSeveral = /[,;\s]User:/i.test(name) || /^[^=]*(?<!\\)[,;]/.test(name);
  if (hasSeveral) return slip("several", name);
  const unquoted = /^(["'])(.+)\1$/s.exec(name)?.[2];
  if (unquoted !== undefined) return slip("spelling", name, unquoted);
  return loginSlip(name) ?? (isSubject(name) ? subjectSlip(name) : starSlip(name));
}

function subjectSlip(name: string): Slip | undefined {
  const meant = javaSubject(name);
  if (hasUnnamedAttribute(meant)) return slip("attribute", name);
  if (meant !== name) return slip("subject", name, meant);
  if (isSubjectPart(name)) return slip("subjectPart", name);
  // CN=*.example.com is the name of a real certificate.
  return /\*(?:,|$)/.test(name) ? slip("pattern", name) : undefined;
}

export function resourceSlip({ resourceType, name, patternType }: AclPattern): Slip | undefined {
  if (name === WILDCARD) return patternType === "Literal" ? undefined : slip("prefixOfAll", name);
  if (/^[^*]+\*$/.test(name)) return slip("prefix", name, name.slice(0, -1));
  const found = characterSlip(name) ?? starSlip(name);
  if (found !== undefined || resourceType !== "Topic") return found;
  if (name.includes(",")) return slip("several", name);
  // A dot is no topic's name, but may begin one.
  const isDots = patternType === "Prefixed" && /^\.\.?$/.test(name);
  return isDots || topicNameProblem(name) === undefined ? undefined : slip("topicName", name);
}

function isAddress(host: string): boolean {
  return isIpAddress(host.includes(":") ? host.replace(/%[\w.-]+$/, "") : host);
}

/** With an address spelled as brokers compare it. */
export function withJavaHost(acl: Acl): Acl {
  return isAddress(acl.host) ? { ...acl, host: aclHost(acl.host) } : acl;
}

function hostSlip(host: string): Slip | undefined {
  if (host === WILDCARD) return undefined;
  if (!isAddress(host)) return slip("address", host);
  return aclHost(host) === host ? undefined : slip("spelling", host, aclHost(host));
}

export function operationSlip({ resourceType, operation }: Acl): PlacedSlip | undefined {
  const supported = SUPPORTED_OPERATIONS[resourceType];
  if (operation === "All" || supported.includes(operation)) return undefined;
  return { ...slip("operation", operation, supported.join(", ")), field: "operation", resourceType };
}

function starSlip(name: string): Slip | undefined {
  return name.includes(WILDCARD) ? slip("pattern", name) : undefined;
}

/** For a name that was copied from a web page, or typed with an input method. Chinese names keep their own punctuation. */
export function characterSlip(name: string): Slip | undefined {
  const visible = name.replace(/[\u200b-\u200f\u2060\ufeff]/g, "").replace(/[\u00a0\u2000-\u200a\u202f]/g, " ");
  const folded = visible
    .normalize("NFKC")
    .replace(/[\u2010-\u2015]/g, "-")
    .replaceAll("。", ".");
  const plain = /^[ -~]*$/.test(folded) ? folded : visible;
  if (plain !== name) return slip("invisible", name, plain.trim());
  // A subject may end with an escaped blank.
  return name === name.trim() || name.endsWith("\\ ") ? undefined : slip("spelling", name, name.trim());
}
