import { byPattern, type Acl } from "../../kafka/protocol/acls.ts";
import { aclPath, encodeAcls } from "../../kafka/znodes/acl.ts";
import { encodeConfig, type ConfigEntity } from "../../kafka/znodes/config.ts";
import { paths } from "../../kafka/znodes/paths.ts";
import { configEntityOf, withQuotaChanges } from "../../kafka/znodes/quotas.ts";
import { userEntity } from "../../kafka/znodes/users.ts";
import { counted } from "../../lib/wording.ts";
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
  const { acls = [], quotas = [], users = [] } = backup?.manifest ?? {};
  const shutOut = survivors.find(({ settings }) => settings.authorizer?.isSuperUser === false);
  if (shutOut !== undefined && acls.length === 0)
    throw refusal(
      `the ACLs are lost, and broker ${shutOut.id} is not a super user, so the brokers would refuse each other. Add their ` +
        "principal to super.users, or give a backup that has the ACLs with --backup",
    );
  const configs = new Map<string, Map<string, string>>();
  const pathOf = ({ type, name }: ConfigEntity): string => paths.config(type, name);
  for (const { entity, values } of quotas)
    configs.set(pathOf(configEntityOf(entity)), withQuotaChanges(new Map(), new Map(Object.entries(values))));
  const copied = new Set(users.filter((user) => user.copied).map(({ name }) => name));
  const restored = backup?.credentials.filter(({ name }) => copied.has(name)) ?? [];
  const own = survivors.flatMap(({ settings }) => settings.scram ?? []);
  for (const { name, credentials } of [...restored, ...own]) {
    const path = pathOf(userEntity(name));
    configs.set(path, new Map([...(configs.get(path) ?? []), ...Object.entries(credentials)]));
  }
  const isOpen = survivors.some(({ settings }) => settings.authorizer?.allowsWithoutAcl === true);
  const everything = [guard("Cluster", "kafka-cluster"), guard("Topic"), guard("Group"), guard("TransactionalId")];
  const guards = !isOpen ? [] : acls.length === 0 ? everything : unknown.map((name) => guard("Topic", name));
  const date = backup && new Date(backup.manifest.startedMs).toISOString();
  return {
    znodes: [
      ...Array.from(configs, ([path, config]) => ({ path, data: encodeConfig(config).toString() })),
      ...byPattern([...acls, ...guards]).map(({ pattern, entries }) => ({
        path: aclPath(pattern),
        data: encodeAcls(entries).toString(),
      })),
    ],
    steps: [
      ...(backup === undefined
        ? []
        : [
            `Take topic configs, ${counted(restored.length, "user")}, ${counted(acls.length, "ACL")} and ${counted(quotas.length, "quota")} from the backup.`,
          ]),
      ...listing("Create the brokers' own SCRAM logins from their settings", "user", [
        ...new Set(own.map(({ name }) => name)),
      ]),
      ...(guards.length > 0
        ? [`Close what allow.everyone.if.no.acl.found would leave open, with ACLs for ${PLACEHOLDER}.`]
        : []),
    ],
    losses: [
      date === undefined
        ? "Any SCRAM users, ACLs and quotas. --backup DIRECTORY takes them and the topics' configs from a backup."
        : `Changes to topic configs, users, ACLs and quotas since ${date}. The retention of that time applies again.`,
      ...listing(
        "Passwords that the backup lacks",
        "user",
        users.map(({ name }) => name).filter((name) => !copied.has(name)),
      ),
      "Any dynamic configs of brokers and groups, reassignments in progress, and the choice of preferred leaders.",
    ],
    advice: guards.length > 0 ? [`Add your ACLs as a super user, and then remove those of ${PLACEHOLDER}.`] : [],
  };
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
