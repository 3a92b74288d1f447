import { isDeepStrictEqual } from "node:util";
import { quotaEntityText, without } from "../../backup/access-keys.ts";
import type { Manifest } from "../../backup/format/manifest.ts";
import type { Configs } from "../../backup/topic-configs.ts";
import { matchesPattern, WILDCARD, type Acl } from "../../../kafka/protocol/acls.ts";
import { operand, shellWord } from "../../../lib/text/shell-word.ts";
import { lineIf, someOf } from "../../../lib/text/wording.ts";
import { currentCopies, movedGroups } from "../cuts.ts";
import type { CutManifest } from "../journal.ts";

/** Decides, without I/O, which of the source's users, ACLs, quotas and group configs belong to a move's topics. */

/** Something that the applications of the moved topics need, and that the move does not bring. */
export interface Need {
  readonly text: string;
  /** Arguments of odradek, for the standby. */
  readonly commands?: readonly string[];
  readonly shellCommands?: readonly string[];
}

export interface PresentAccess {
  readonly users: readonly string[];
  /** Undefined without an authorizer. */
  readonly acls: readonly Acl[] | undefined;
  readonly quotas: Manifest["quotas"];
  readonly groupConfigs: ReadonlyMap<string, Configs>;
}

const RESOURCE_OPTIONS: Partial<Record<Acl["resourceType"], string>> = {
  Topic: "--topic",
  Group: "--group",
  TransactionalId: "--transactional-id",
};

export function accessNeeds(cut: CutManifest, present: PresentAccess): Need[] {
  const acls = aclsOfMove(cut);
  const principals = new Set(acls.map(({ principal }) => principal));
  // Without ACLs of its own, a topic may be used by anyone.
  const isOpenToAll = acls.length === 0 || principals.has(`User:${WILDCARD}`);
  const isOfMove = (user: string): boolean => isOpenToAll || principals.has(`User:${user}`);
  const users = cut.users.map(({ name }) => name).filter(isOfMove);
  return [
    ...userNeeds(users, present),
    ...aclNeeds(acls, present),
    ...quotaNeeds(cut, isOfMove, present),
    ...groupConfigNeeds(cut, present),
  ];
}

export interface MovedResource {
  readonly resourceType: "Topic" | "Group";
  readonly name: string;
}

export function movedResources(cut: CutManifest): MovedResource[] {
  return [
    ...currentCopies(cut).map(({ name }) => ({ resourceType: "Topic" as const, name })),
    ...movedGroups(cut).map((name) => ({ resourceType: "Group" as const, name })),
  ];
}

export function appliesTo(acl: Acl, resource: MovedResource): boolean {
  return matchesPattern({ ...resource, patternType: "Match" }, acl);
}

/** Those on the topics and their groups, and what else their principals have for producing and consuming. */
function aclsOfMove(cut: CutManifest): Acl[] {
  const resources = movedResources(cut);
  const direct = new Set(cut.acls.filter((acl) => resources.some((resource) => appliesTo(acl, resource))));
  const principals = new Set([...direct].map(({ principal }) => principal));
  const isForClients = ({ resourceType, operation }: Acl): boolean =>
    resourceType === "Group" || resourceType === "TransactionalId" || operation === "IdempotentWrite";
  return cut.acls.filter((acl) => direct.has(acl) || (principals.has(acl.principal) && isForClients(acl)));
}

function userNeeds(users: readonly string[], present: PresentAccess): Need[] {
  const namesakes = users.filter((name) => present.users.includes(name));
  const commands = users.filter((name) => !namesakes.includes(name)).map((name) => `users create ${operand(name)}`);
  return [
    ...withCommands("This cluster lacks users. Create those that the applications log in as:", commands),
    ...lineIf(
      namesakes.length > 0,
      `These users exist in both clusters, and keep the passwords that they have here: ${someOf(namesakes)}.`,
    ).map((text) => ({ text })),
  ];
}

function aclNeeds(acls: readonly Acl[], present: PresentAccess): Need[] {
  if (acls.length === 0) return [];
  if (present.acls === undefined)
    return [
      { text: "The source has ACLs for the topics, but this cluster has no authorizer, so they are open to everyone." },
    ];
  const missing = without(acls, present.acls);
  const isWide = missing.some(({ patternType, name }) => patternType === "Prefixed" || name === WILDCARD);
  const commands = [...Map.groupBy(missing, aclOptions)].map(
    ([options, alike]) => `acls add ${options} ${alike.map(({ operation }) => `--operation ${operation}`).join(" ")}`,
  );
  const caution = isWide ? " Those with * or --prefix also apply to what other applications have here." : "";
  return withCommands(`This cluster lacks ACLs.${caution} Add them:`, commands);
}

export function aclOptions({ principal, host, permission, resourceType, name, patternType }: Acl): string {
  const option = RESOURCE_OPTIONS[resourceType];
  return [
    `--principal ${shellWord(principal)}`,
    option === undefined ? "--cluster" : `${option} ${shellWord(name)}`,
    ...lineIf(patternType === "Prefixed", "--prefix"),
    ...lineIf(host !== WILDCARD, `--host ${shellWord(host)}`),
    ...lineIf(permission === "Deny", "--deny"),
  ].join(" ");
}

function quotaNeeds({ quotas }: CutManifest, isOfMove: (user: string) => boolean, present: PresentAccess): Need[] {
  const missing = quotas.filter((quota) => !present.quotas.some((one) => isDeepStrictEqual({ ...one }, { ...quota })));
  const commands = missing.flatMap(({ entity: { user, clientId }, values }) => {
    if (typeof user !== "string" || !isOfMove(user)) return [];
    const client = clientId === null ? "--default-client-id" : `--client-id ${shellWord(clientId ?? "")}`;
    const pairs = Object.entries(values).map(([key, value]) => `${key}=${value}`);
    return ["quotas set --user", shellWord(user), ...lineIf(clientId !== undefined, client), ...pairs].join(" ");
  });
  const others = missing.filter(({ entity }) => typeof entity.user !== "string");
  return [
    ...withCommands("The users have other quotas at the source. To set them:", commands),
    ...lineIf(
      others.length > 0,
      "These quotas of the source may apply to the applications too, and odradek quotas list shows them there: " +
        `${someOf(others.map(({ entity }) => quotaEntityText(entity)))}.`,
    ).map((text) => ({ text })),
  ];
}

function groupConfigNeeds(cut: CutManifest, present: PresentAccess): Need[] {
  const commands = cut.groupConfigs.flatMap(({ group, configs }) => {
    const own = present.groupConfigs.get(group);
    if (own === undefined) return [];
    const missing = Object.entries(configs).filter(([key, value]) => own[key] !== value);
    const options = missing.map(([key, value]) => `--set ${shellWord(`${key}=${value}`)}`);
    return lineIf(options.length > 0, `groups config ${options.join(" ")} ${operand(group)}`);
  });
  return withCommands("Groups have other configs at the source. To set them:", commands);
}

function withCommands(text: string, commands: readonly string[]): Need[] {
  return commands.length === 0 ? [] : [{ text, commands }];
}
