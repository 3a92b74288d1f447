import { portHealth } from "../../admin/health/health.ts";
import { withToolSession } from "../../admin/zookeeper/tool-session.ts";
import type { Host } from "../../host/host.ts";
import { formatAddress, type Address } from "../../lib/network/address.ts";
import { errorCode, ignoreOperational } from "../../lib/error.ts";
import { fourLetterWord, memberBuild } from "../../zookeeper/client/four-letter-word.ts";
import type { ZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import { leads, type MemberSample } from "./sample.ts";

export type MemberReading = Pick<MemberSample, "role" | "stats">;

const MODES = ["leader", "follower", "observer", "standalone"] as const;

/** Asks with `srvr`, the only four-letter word that members allow by default. Never rejects. */
export async function readMember(
  host: Host,
  at: Address,
  timeoutMs: number,
  security?: ZooKeeperSecurity,
): Promise<MemberReading> {
  try {
    return parseSrvr(await fourLetterWord(host, at, "srvr", timeoutMs, security));
  } catch (error) {
    const code = errorCode(error);
    if (code === "ERR_NO_ANSWER") return { role: "silent", stats: null };
    return { role: portHealth({ error: code }) === "unknown" ? "unknown" : "down", stats: null };
  }
}

export function parseSrvr(text: string): MemberReading {
  const field = (pattern: RegExp): string | undefined => pattern.exec(text)?.[1];
  const role = MODES.find((mode) => mode === field(/^Mode: (\S+)$/m));
  if (role === undefined)
    return { role: /not currently serving|^Mode: read-only$/m.test(text) ? "electing" : "silent", stats: null };
  return {
    role,
    stats: {
      version: field(/^Zookeeper version: ([\w.]{1,20})/m) ?? "",
      build: memberBuild(text) ?? null,
      zxid: BigInt(field(/^Zxid: (0x[\da-f]{1,16})$/m) ?? 0),
      znodes: Number(field(/^Node count: (\d+)$/m) ?? 0),
      connections: Number(field(/^Connections: (\d+)$/m) ?? 0),
      outstanding: Number(field(/^Outstanding: (\d+)$/m) ?? 0),
      latencyMs: Number(field(/^Latency min\/avg\/max: [\d.]+\/(\d+(?:\.\d+)?)/m) ?? 0),
    },
  };
}

/** `srvr` does not tell a member's id, but the first byte of each session id that it grants does. Never rejects. */
export function readMemberId(
  host: Host,
  at: Address,
  timeoutMs: number,
  security?: ZooKeeperSecurity,
): Promise<number | null> {
  return withToolSession(host, { connect: formatAddress(at), security, waitMs: timeoutMs }, async (client) => {
    await client.connect().catch(ignoreOperational);
    const granted = client.session;
    return granted === undefined ? null : Number(BigInt.asUintN(64, granted.id) >> 56n);
  });
}

export function epochOf(zxid: bigint): number {
  return Number(zxid >> 32n);
}

/**
 * How many transactions the member is behind the leader; null if either does not serve. A serving member has all
 * earlier epochs, although it reports the last zxid of one until the new epoch's first transaction.
 */
export function lagOf({ stats }: MemberSample, members: readonly MemberSample[]): number | null {
  const head = members.find(leads)?.stats?.zxid;
  if (stats === null || head === undefined) return null;
  const epochStart = (head >> 32n) << 32n;
  return Math.max(0, Number(head - (stats.zxid > epochStart ? stats.zxid : epochStart)));
}

/** Whether the member is of another ensemble than `security` expects. Only a session shows that. Never rejects. */
export async function isStranger(
  host: Host,
  at: Address,
  timeoutMs: number,
  security?: ZooKeeperSecurity,
): Promise<boolean> {
  if (security?.ensemble === undefined) return false;
  return withToolSession(host, { connect: formatAddress(at), security, waitMs: timeoutMs }, async (client) => {
    await client.connect().catch(ignoreOperational);
    return client.refusal !== undefined;
  });
}
