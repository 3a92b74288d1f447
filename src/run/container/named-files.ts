import type { ContainerPlan, ServerPlan } from "./translate.ts";

const NAMES_FILE = /(location|login\.config)$/i;
/** In a JVM option, or in a reference to a config provider. */
const PATH_IN_TEXT = /(?<=login\.config=|\$\{\w+:)\/[^\s"':]+/g;

/** Replaces the paths of the key stores, JAAS files and files of secrets that the servers will read. */
export function withFilePaths(plan: ContainerPlan, replace: (path: string) => string): ContainerPlan {
  const replaced = (key: string, value: string): string =>
    NAMES_FILE.test(key) && value.startsWith("/")
      ? replace(value.trim())
      : value.replace(PATH_IN_TEXT, (path) => replace(path));
  const ofServer = <Server extends ServerPlan>(server: Server): Server => ({
    ...server,
    properties: new Map(
      [...server.properties].map(([key, each]) => [key, { ...each, value: replaced(key, each.value) }]),
    ),
  });
  return {
    ...plan,
    broker: plan.broker && ofServer(plan.broker),
    member: plan.member && ofServer(plan.member),
    environment: Object.fromEntries(
      Object.entries(plan.environment).map(([key, value]) => [key, replaced(key, value)]),
    ),
  };
}
