import { ErrorCode } from "../protocol/errors.ts";
import type { Id } from "../protocol/records.ts";
import { digestOf } from "../tree/acl.ts";

/** Client authentication by scheme. Sources: DigestAuthenticationProvider, IPAuthenticationProvider. */

export interface Credentials {
  readonly scheme: string;
  readonly auth: Buffer | null;
  readonly remoteHost: string;
  /** `zookeeper.DigestAuthenticationProvider.superDigest`: a client with this digest is the superuser. */
  readonly superDigest: string | undefined;
}

/** Returns the ids to add to the connection. Digests are not verified: an unknown user's digest just matches no ACL. */
export function authenticate({
  scheme,
  auth,
  remoteHost,
  superDigest,
}: Credentials): readonly Id[] | typeof ErrorCode.authFailed {
  if (scheme === "ip") return [{ scheme: "ip", id: remoteHost }];
  if (scheme !== "digest" || auth === null) return ErrorCode.authFailed;
  const id = digestOf(auth.toString("utf8"));
  const digest: Id = { scheme: "digest", id };
  return id === superDigest ? [{ scheme: "super", id: "" }, digest] : [digest];
}
