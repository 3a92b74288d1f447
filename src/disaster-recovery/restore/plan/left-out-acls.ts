import { matchesPattern, patternKey, type Acl, type ResourceType } from "../../../kafka/protocol/acls.ts";
import { must } from "../../../lib/assert.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import { counted, lineIf } from "../../../lib/text/wording.ts";
import { isPlaceholder, without } from "../../backup/access-keys.ts";
import type { Selection } from "../select/selection.ts";

/** A restore with `--topic` adds only the literal ACLs of the topics that it creates. It names the others that their clients had. */

const COMMANDS_SHOWN_MAX = 10;

/** The ACLs that cover the topics, and those for the topics' groups or their users' groups. */
export function aclsOfTopics(selection: Selection): Acl[] {
  const { options, topics, access } = selection;
  if (options.topics === undefined || options.newName !== undefined) return [];
  const covers = (acl: Acl, resourceType: ResourceType, names: readonly string[]): boolean =>
    names.some((name) => matchesPattern({ resourceType, patternType: "Match", name }, acl));
  const names = topics.map(({ name }) => name);
  const groups = [...new Set(topics.flatMap(({ copy }) => copy.groups.map(({ group }) => group)))];
  const acls = access.acls.filter((acl) => !isPlaceholder(acl));
  const ofTopics = acls.filter((acl) => covers(acl, "Topic", names));
  const users = new Set(ofTopics.map(({ principal }) => principal));
  const ofGroups = acls.filter(
    (acl) => acl.resourceType === "Group" && (users.has(acl.principal) || covers(acl, "Group", groups)),
  );
  return [...ofTopics, ...ofGroups];
}

/** Nothing if the cluster has them all. */
export function describeLeftOutAcls(selection: Selection, present: readonly Acl[]): string[] {
  const missing = without(aclsOfTopics(selection), present);
  if (missing.length === 0) return [];
  const alike = Map.groupBy(missing, (acl) => [patternKey(acl), acl.principal, acl.host, acl.permission].join("\0"));
  const commands = [...alike.values()].map(commandFor);
  const all = `odradek restore ${shellWord(selection.options.directory)} --metadata-only`;
  return [
    `Left out: ${counted(missing.length, "ACL")} for prefixes, groups and existing topics, which may give more access than you want. ` +
      "To add them, run:",
    ...commands.slice(0, COMMANDS_SHOWN_MAX).map((command) => `  ${command}`),
    ...lineIf(
      commands.length > COMMANDS_SHOWN_MAX,
      `There are more. ${all} adds all of the backup's ACLs, and its users, quotas and configs.`,
    ),
  ];
}

/** The ACLs differ only in their operations. */
function commandFor(acls: readonly Acl[]): string {
  const { resourceType, name, patternType, principal, host, permission } = must(acls[0], "an ACL");
  return [
    `odradek acls add --principal ${shellWord(principal)} --${resourceType.toLowerCase()} ${shellWord(name)}`,
    ...lineIf(patternType === "Prefixed", "--prefix"),
    ...acls.map(({ operation }) => `--operation ${operation}`),
    ...lineIf(host !== "*", `--host ${shellWord(host)}`),
    ...lineIf(permission === "Deny", "--deny"),
  ].join(" ");
}
