import type { Host } from "../../host/host.ts";
import { NoResponse } from "../../host/no-response.ts";
import { parsePressure, type MemoryPressure } from "../../host/memory-pressure.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { validBuild } from "../../lib/build.ts";
import { errorCode, OperationalError } from "../../lib/error.ts";
import { problemIn, type MemberProblem } from "../protocol/member-problem.ts";
import { connectToMember, type ZooKeeperSecurity } from "./security.ts";

export type { MemberProblem };

/** Far more than any response that is read here; another program on the port may send without end. */
const RESPONSE_BYTES_MAX = 16 * 1024 * 1024;

/** Sends a four-letter word to a ZooKeeper member, and reads the response until the connection closes. */
export async function fourLetterWord(
  host: Host,
  at: { readonly host: string; readonly port: number },
  word: string,
  timeoutMs: number,
  security?: ZooKeeperSecurity,
): Promise<string> {
  const connection = await connectToMember(host, { ...at, timeoutMs }, security);
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    const unanswered = `no response to ${word} from ${formatAddress(at)}`;
    const timer = host.timers.after(timeoutMs, () => {
      if (bytes === 0) reject(new NoResponse("ERR_NO_ANSWER", unanswered));
      connection.destroy();
    });
    connection.start({
      data: (chunk) => {
        chunks.push(chunk);
        bytes += chunk.length;
        if (bytes > RESPONSE_BYTES_MAX) connection.destroy();
      },
      close: (error) => {
        timer.cancel();
        if (error === undefined && chunks.length > 0) resolve(Buffer.concat(chunks).toString("utf8"));
        else reject(error ?? new OperationalError("ERR_NO_ANSWER", unanswered));
      },
    });
    connection.write(Buffer.from(word, "latin1"));
  });
}

const MODES = ["leader", "follower", "observer", "standalone"] as const;
export type MemberMode = (typeof MODES)[number];

export type MemberState =
  | {
      readonly kind: "serving";
      readonly mode: MemberMode;
      readonly build?: string | undefined;
      readonly problem?: MemberProblem;
      readonly memory?: readonly MemoryPressure[];
    }
  /** It runs, but is not part of a quorum. */
  | { readonly kind: "waiting"; readonly isReadOnly?: true; readonly problem?: MemberProblem }
  /** The port is open, but no member responds on it. `isHung`: nothing else does either, and the connection stays open. */
  | { readonly kind: "silent"; readonly isHung?: true }
  | { readonly kind: "unreachable"; readonly code: string };

/** Odradek's build in a response to `srvr`. Apache's members have none. */
export function memberBuild(response: string): string | undefined {
  return validBuild(/^Zookeeper version: [\d.]+-odradek-([^,\n]+),/m.exec(response)?.[1]);
}

/** Asks with `srvr`, which members allow by default. Never rejects. */
export async function memberState(
  host: Host,
  at: { readonly host: string; readonly port: number },
  timeoutMs: number,
  security?: ZooKeeperSecurity,
): Promise<MemberState> {
  try {
    const response = await fourLetterWord(host, at, "srvr", timeoutMs, security);
    const mode = MODES.find((known) => known === /^Mode: (\S+)$/m.exec(response)?.[1]);
    const problem = problemIn(response);
    const reported = problem && { problem };
    const memory = parsePressure(/^Memory pressure: (\S+)$/m.exec(response)?.[1]);
    if (mode !== undefined)
      return { kind: "serving", mode, build: memberBuild(response), ...reported, ...(memory && { memory }) };
    if (/^Mode: read-only$/m.test(response)) return { kind: "waiting", isReadOnly: true, ...reported };
    return response.includes("not currently serving") ? { kind: "waiting", ...reported } : { kind: "silent" };
  } catch (error) {
    if (error instanceof NoResponse) return { kind: "silent", isHung: true };
    const code = errorCode(error) ?? "EIO";
    return ["ERR_NO_ANSWER", "ECONNRESET", "EPIPE"].includes(code) ? { kind: "silent" } : { kind: "unreachable", code };
  }
}
