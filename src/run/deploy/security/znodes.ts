import { withToolSession } from "../../../admin/zookeeper/tool-session.ts";
import { paths } from "../../../kafka/znodes/paths.ts";
import { secureAcl } from "../../../kafka/znodes/security.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { ignoreOperational, OperationalError } from "../../../lib/error.ts";
import type { ZooKeeperClient } from "../../../zookeeper/client/client.ts";
import { ErrorCode } from "../../../zookeeper/client/vocabulary.ts";
import { membersOf } from "../cluster-file/spec.ts";
import type { Reach } from "../survey/reach.ts";

/** Brokers set ACLs only on the znodes that they create, so those from before `security: true` stay open. */

const IN_FLIGHT = 500;
/** It is closed last, and so tells whether all are. */
const LAST = paths.brokerIds;
const READ_ONLY = 1;

/** If ZooKeeper is silent, the requests of `work` reject with ERR_UNREACHABLE. */
export function withEnsemble<T>(
  { host, spec, access }: Reach,
  work: (client: ZooKeeperClient) => Promise<T>,
  waitMs?: number,
): Promise<T> {
  const servers = membersOf(spec).map(({ address }) => formatAddress({ host: address, port: spec.ports.zookeeper }));
  const connect = servers.join(",") + spec.paths.chroot;
  const aclFor = spec.security ? secureAcl : undefined;
  return withToolSession(host, { connect, security: access?.zookeeper, aclFor, waitMs }, work);
}

/** Undefined if ZooKeeper does not respond. */
export function hasOpenZnodes(ensemble: Reach): Promise<boolean | undefined> {
  return withEnsemble(ensemble, async (client) => {
    const found = await client.getACL(LAST);
    if (!found.ok) return found.code === ErrorCode.noNode ? false : undefined;
    return found.value.acl.some(({ id, perms }) => id.scheme === "world" && perms !== READ_ONLY);
  }).catch(ignoreOperational);
}

/** Gives each of the cluster's znodes the ACL that a secured broker would have. Throws ERR_DEPLOY or ERR_UNREACHABLE. */
export function closeZnodes(ensemble: Reach, timeoutMs: number): Promise<void> {
  const closeAll = async (client: ZooKeeperClient): Promise<void> => {
    const check = (path: string, outcome: { ok: true } | { ok: false; code: number }): void => {
      if (outcome.ok || outcome.code === ErrorCode.noNode) return;
      throw new OperationalError(
        "ERR_DEPLOY",
        `the znode ${path} is still open, after ZooKeeper's error ${outcome.code}: run the command again`,
      );
    };
    const close = async (path: string): Promise<void> => check(path, await client.setACL(path, secureAcl(path)));
    const visit = async (path: string): Promise<string[]> => {
      if (path !== "" && path !== LAST) await close(path);
      const listed = await client.getChildren(path || "/");
      check(path, listed);
      const children = listed.ok ? listed.value.children.map((name) => `${path}/${name}`) : [];
      return children.filter((child) => child !== "/zookeeper");
    };
    for (const waiting = [""]; waiting.length > 0;)
      for (const child of (await Promise.all(waiting.splice(-IN_FLIGHT).map(visit))).flat()) waiting.push(child);
    if (ensemble.spec.paths.chroot !== "") await close("/");
    await close(LAST);
  };
  return withEnsemble(ensemble, closeAll, timeoutMs);
}
