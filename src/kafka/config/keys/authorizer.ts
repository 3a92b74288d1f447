import { boolean, string } from "../../../lib/config/key.ts";

/** The second is the name before Kafka 2.4. Both use the same znodes and decide alike. */
export const ACL_AUTHORIZERS: readonly string[] = [
  "kafka.security.authorizer.AclAuthorizer",
  "kafka.security.auth.SimpleAclAuthorizer",
];

export function splitSuperUsers(text: string): string[] {
  return text
    .split(";")
    .map((principal) => principal.trim())
    .filter((principal) => principal !== "");
}

/** The configs of the ACL authorizer, which are not among a broker's own. Source: AclAuthorizer.scala. */
export const authorizerKeys = {
  "super.users": string("", {
    doc: "Principals that may do everything, whatever the ACLs say",
    check: {
      allowed: "principals separated by semicolons, such as User:admin;User:broker",
      test: (text) => splitSuperUsers(text).every((principal) => principal.includes(":")),
    },
  }),
  "allow.everyone.if.no.acl.found": boolean(false, {
    doc: "Whether everyone may use a resource to which no ACL applies",
  }),
};
