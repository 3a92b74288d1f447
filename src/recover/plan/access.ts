import type { UserCredentials } from "../../backup/format/manifest.ts";
import { byPattern, type Acl } from "../../kafka/protocol/acls.ts";
import { aclPath, encodeAcls } from "../../kafka/znodes/acl.ts";
import { encodeConfig, type ConfigEntity } from "../../kafka/znodes/config.ts";
import { paths } from "../../kafka/znodes/paths.ts";
import { configEntityOf, withQuotaChanges } from "../../kafka/znodes/quotas.ts";
import { userEntity } from "../../kafka/znodes/users.ts";
import { counted } from "../../lib/text/wording.ts";
import { listing } from "../elections.ts";
import type { Backup, NewZnode, Plan } from "../orders.ts";
import { refusal, type BrokerReport } from "../report.ts";

/** Its ACLs allow nothing, but a resource that has one is no longer open under allow.everyone.if.no.acl.found. */
const PLACEHOLDER = "User:odradek-recover";

export interface AccessPlan extends Pick<Plan, "steps" | "losses" | "advice"> {
  readonly znodes: readonly NewZnode[];
}

/** The users, quotas and ACLs of a rebuilt cluster. `unknown` are the topics that the backup lacks. */
export function planAccess(
  survivors: readonly BrokerReport[],
  backup: Backup | undefined,
  unknown: readonly string[],
): AccessPlan {
  const { acls = [], users = [] } = backup?.manifest ?? {};
  const shutOut = survivors.find(needsAcls);
  if (shutOut !== undefined && acls.length === 0)
    throw refusal(
      `the ACLs are lost, and broker ${shutOut.id} is not a super user, so the brokers would refuse each other. Add their ` +
        "principal to super.users, or give a backup that has the ACLs with --backup",
    );
  const own = survivors.flatMap(({ settings }) => settings.scram ?? []);
  const guards = planGuards(survivors, acls, unknown);
  return {
    znodes: accessZnodes(backup, own, guards.acls),
    steps: [
      ...(backup === undefined ? [] : [`Take topic configs, ${contentsOf(backup)} from the backup.`]),
      ...listing("Create the brokers' own SCRAM logins from their settings", "user", [
        ...new Set(own.map(({ name }) => name)),
      ]),
      ...guards.steps,
    ],
    losses: [
      backup === undefined
        ? "Any SCRAM users, ACLs and quotas. --backup DIRECTORY takes them and the topics' configs from a backup."
        : `Changes to topic configs, users, ACLs and quotas since ${dateOf(backup)}. The retention of that time applies again.`,
      ...listing(
        "Passwords that the backup lacks",
        "user",
        users.filter(({ copied }) => !copied).map(({ name }) => name),
      ),
      "Any dynamic configs of brokers and groups, reassignments in progress, and the choice of preferred leaders.",
    ],
    advice: guards.advice,
  };
}

/**
 * For a history that is out of date, and last changed at `activeMs`. It keeps what it has, but may lack the ACLs that
 * have closed a resource since. An older backup is not used, because it could bring back revoked rights.
 */
export function planStaleAccess(
  survivors: readonly BrokerReport[],
  given: Backup | undefined,
  unknown: readonly string[],
  activeMs: number,
): AccessPlan {
  const backup = given !== undefined && given.manifest.startedMs > activeMs ? given : undefined;
  const guards = planGuards(survivors, backup?.manifest.acls ?? [], unknown);
  return {
    znodes: accessZnodes(backup, [], guards.acls).map((znode) => ({ ...znode, keepsExisting: true })),
    steps: [
      ...(backup === undefined
        ? []
        : [`Of the backup's ${contentsOf(backup)}, add those for users, clients and resources that have none.`]),
      ...guards.steps,
    ],
    losses:
      given === undefined || backup !== undefined
        ? []
        : [`The backup's users, ACLs and quotas: those of ${dateOf(given)} are older than the member's.`],
    advice: guards.advice,
  };
}

function accessZnodes(backup: Backup | undefined, own: readonly UserCredentials[], guards: readonly Acl[]): NewZnode[] {
  const { acls = [], quotas = [] } = backup?.manifest ?? {};
  const configs = new Map<string, Map<string, string>>();
  const pathOf = ({ type, name }: ConfigEntity): string => paths.config(type, name);
  for (const { entity, values } of quotas)
    configs.set(pathOf(configEntityOf(entity)), withQuotaChanges(new Map(), new Map(Object.entries(values))));
  for (const { name, credentials } of [...(backup === undefined ? [] : credentialsOf(backup)), ...own]) {
    const path = pathOf(userEntity(name));
    configs.set(path, new Map([...(configs.get(path) ?? []), ...Object.entries(credentials)]));
  }
  return [
    ...Array.from(configs, ([path, config]) => ({ path, data: encodeConfig(config).toString() })),
    ...byPattern([...acls, ...guards]).map(({ pattern, entries }) => ({
      path: aclPath(pattern),
      data: encodeAcls(entries).toString(),
    })),
  ];
}

function planGuards(
  survivors: readonly BrokerReport[],
  known: readonly Acl[],
  unknown: readonly string[],
): Pick<Plan, "steps" | "advice"> & { readonly acls: readonly Acl[] } {
  const isOpen = survivors.some(({ settings }) => settings.authorizer?.allowsWithoutAcl === true);
  const cluster = survivors.some(needsAcls) ? [] : [guard("Cluster", "kafka-cluster")];
  const everything = [...cluster, guard("Topic"), guard("Group"), guard("TransactionalId")];
  const acls = !isOpen ? [] : known.length === 0 ? everything : unknown.map((name) => guard("Topic", name));
  if (acls.length === 0) return { acls, steps: [], advice: [] };
  return {
    acls,
    steps: [`Close what allow.everyone.if.no.acl.found would leave open, with ACLs for ${PLACEHOLDER}.`],
    advice: [`Add your ACLs as a super user, and then remove those of ${PLACEHOLDER}.`],
  };
}

function needsAcls({ settings }: BrokerReport): boolean {
  return settings.authorizer?.isSuperUser === false;
}

function credentialsOf({ manifest, credentials }: Backup): UserCredentials[] {
  const copied = new Set(manifest.users.filter((user) => user.copied).map(({ name }) => name));
  return credentials.filter(({ name }) => copied.has(name));
}

function contentsOf(backup: Backup): string {
  const { acls, quotas } = backup.manifest;
  return `${counted(credentialsOf(backup).length, "user")}, ${counted(acls.length, "ACL")} and ${counted(quotas.length, "quota")}`;
}

function dateOf({ manifest }: Backup): string {
  return new Date(manifest.startedMs).toISOString();
}

function guard(resourceType: Acl["resourceType"], name = "*"): Acl {
  return {
    resourceType,
    name,
    patternType: "Literal",
    principal: PLACEHOLDER,
    host: "*",
    operation: "All",
    permission: "Deny",
  };
}
