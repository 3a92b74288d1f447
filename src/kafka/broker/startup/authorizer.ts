import type { Host } from "../../../host/host.ts";
import type { AuthorizerConfig } from "../../config/authorizer-config.ts";
import { allowAll, type Authorizer } from "../../network/authorizer.ts";
import { AclAuthorizer } from "../../security/acl/acl-authorizer.ts";
import { AclStore } from "../../security/acl/acl-store.ts";
import { DenialLog } from "../../security/acl/denial-log.ts";
import type { StartupContext } from "./context.ts";
import type { ShutdownSteps } from "./shutdown-steps.ts";

interface AuthorizerInputs {
  readonly host: Host;
  /** From the file alone: a client that may alter configs must not be able to make itself a super user. */
  readonly config: { readonly authorizer: AuthorizerConfig | undefined };
  readonly authorizer?: Authorizer | undefined;
}

/** Resolves when the ACLs are loaded, so that no listener ever serves without them. */
export async function startAuthorizer(
  { host, config, authorizer: given }: AuthorizerInputs,
  {
    zookeeper,
    zookeeperTasks,
    statePool,
    outside,
  }: Pick<StartupContext, "zookeeper" | "zookeeperTasks" | "statePool" | "outside">,
  shutdown: ShutdownSteps,
): Promise<Pick<StartupContext, "authorizer" | "acls">> {
  if (config.authorizer === undefined) return { authorizer: given ?? allowAll, acls: undefined };
  const log = host.log.child("authorizer");
  const denials = new DenialLog(host.timers, log);
  const authorizer = new AclAuthorizer({ ...config.authorizer, denials });
  const acls = new AclStore({ host, log, zookeeper, tasks: zookeeperTasks, authorizer, statePool, outside });
  shutdown.add(() => denials.flush());
  shutdown.add(() => acls.close());
  await acls.start();
  return { authorizer, acls };
}
