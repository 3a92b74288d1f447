import { ConfigReading } from "../../lib/config/read.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import type { Properties } from "../../lib/java/properties.ts";
import type { brokerKeys } from "./broker-keys.ts";
import { authorizerKeys, splitSuperUsers } from "./keys/authorizer.ts";
import { superUserSlips } from "./super-user-slips.ts";

export interface AuthorizerConfig {
  readonly superUsers: readonly { readonly type: string; readonly name: string }[];
  /** allow.everyone.if.no.acl.found */
  readonly allowsWithoutAcls: boolean;
}

/** With these, Apache's authorizer overrides the broker's settings for a ZooKeeper connection of its own. */
const OVERRIDE = /^authorizer\.(zookeeper\..+)$/;
const TUNING = /\.(timeout\.ms|max\.in\.flight\.requests)$/;

export function isAuthorizerKey(key: string): boolean {
  return Object.hasOwn(authorizerKeys, key) || OVERRIDE.test(key);
}

/** Returns undefined if there is no authorizer. Adds its problems and warnings to `broker`. */
export function readAuthorizerConfig(
  broker: ConfigReading<typeof brokerKeys>,
  properties: Properties,
  origin: string,
): AuthorizerConfig | undefined {
  const given = [...properties.values()].filter(({ key }) => isAuthorizerKey(key));
  if (broker.values.authorizerClassName === "") {
    for (const property of given)
      broker.warn(property, "has no effect: without authorizer.class.name, every client may do everything");
    return undefined;
  }
  for (const property of given) {
    const overridden = OVERRIDE.exec(property.key)?.[1]?.replace(/\.url$/, ".connect");
    if (overridden === undefined || properties.get(overridden)?.value === property.value) continue;
    const reason = "the authorizer uses the broker's ZooKeeper connection";
    if (TUNING.test(overridden)) broker.warn(property, `has no effect: ${reason}`);
    else broker.addProblem(property, `can't differ from ${overridden}: ${reason}`);
  }
  const { values, problems, warnings } = new ConfigReading(authorizerKeys, properties, { origin, accepts: () => true });
  pushAll(broker.problems, problems);
  pushAll(
    broker.warnings,
    warnings.filter(({ message }) => !broker.warnings.some((known) => known.message === message)),
  );
  for (const slip of superUserSlips(values.superUsers)) broker.warn(properties.get("super.users"), slip);
  return {
    superUsers: splitSuperUsers(values.superUsers).map((text) => {
      const colon = text.indexOf(":");
      return { type: text.slice(0, colon), name: text.slice(colon + 1) };
    }),
    allowsWithoutAcls: values.allowEveryoneIfNoAclFound,
  };
}
