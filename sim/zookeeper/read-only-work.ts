import type { Host } from "../../src/host/host.ts";
import type { SimNode } from "../../src/host/sim/node.ts";
import { sleep } from "../../src/host/wait.ts";
import { isOperational, toError } from "../../src/lib/error.ts";
import { ErrorCode } from "../../src/zookeeper/protocol/errors.ts";
import { toHex, type SessionId } from "../../src/zookeeper/protocol/ids.ts";
import { OpCode } from "../../src/zookeeper/protocol/op-codes.ts";
import { pathRecord, setDataRequest } from "../../src/zookeeper/protocol/records.ts";
import type { QuorumMember } from "../../src/zookeeper/server/quorum-member.ts";
import { Wire } from "./wire.ts";
import { CLIENT_PORT, type ClientTap } from "./client-tap.ts";
import type { Histories } from "./history.ts";
import { Violation } from "./violation.ts";

const POLL_MS = 100;
const EXPECTED = [
  [OpCode.setData, setDataRequest.encode({ path: "/", data: null, version: -1 }), ErrorCode.notReadOnly],
  [OpCode.getACL, pathRecord.encode({ path: "/" }), ErrorCode.ok],
  [OpCode.sync, pathRecord.encode({ path: "/" }), ErrorCode.notReadOnly],
] as const;

/**
 * Visits members that are in read-only mode. Invariants:
 * 1. They serve reads, and refuse writes and syncs.
 * 2. A session that they granted is in no member's log.
 * 3. Its connection does not outlive the mode.
 */
export class ReadOnlyWork {
  readonly #host: Host;
  readonly #tap: ClientTap;
  readonly #histories: Histories;
  readonly #members = new Map<SimNode, QuorumMember>();
  readonly #visiting = new Set<SimNode>();
  readonly #visits = new Map<SessionId, Wire>();
  #attempts = 0;

  constructor(host: Host, tap: ClientTap, histories: Histories) {
    this.#host = host;
    this.#tap = tap;
    this.#histories = histories;
  }

  /** Call for each new process of a member. */
  watch(node: SimNode, member: QuorumMember): void {
    this.#members.set(node, member);
  }

  start(): void {
    for (const [node, member] of this.#members) {
      if (!node.up || member.status.mode !== "read-only" || this.#visiting.has(node)) continue;
      this.#visiting.add(node);
      this.#visit(node)
        .catch((error: unknown) => isOperational(error) || this.#host.fail(toError(error)))
        .finally(() => this.#visiting.delete(node));
    }
    this.#host.timers.after(POLL_MS, () => this.start());
  }

  /** Call once the ensemble has converged. Returns the number of read-only sessions. */
  check(): number {
    for (const [session, { replies, closed }] of this.#visits) {
      const wrong = replies.find(({ xid, err }) => xid > 0 && err !== EXPECTED[xid - 1]?.[2]);
      if (wrong !== undefined) throw new Violation("read-only responses", `request ${wrong.xid} got ${wrong.err}`);
      if (!closed) throw new Violation("read-only sessions end", `0x${toHex(session)} is still connected`);
    }
    for (const [id, history] of this.#histories.all())
      for (const { header } of history)
        if (this.#visits.has(header.clientId))
          throw new Violation("read-only sessions reach no log", `z${id} has logged 0x${toHex(header.clientId)}`);
    return this.#visits.size;
  }

  async #visit(node: SimNode): Promise<void> {
    const { timers } = this.#host;
    const client = `reader#${++this.#attempts}`;
    const wire = await Wire.open(this.#tap.wrap(this.#host, client).net, node.name, CLIENT_PORT);
    wire.connect({ readOnly: true, timeOut: 2000 });
    for (let polls = 0; polls < 20 && wire.connected === undefined && !wire.closed; polls++)
      await sleep(timers, POLL_MS);
    // If the quorum has just returned, this is an ordinary session, which the other checks cover.
    if (wire.connected?.readOnly !== 1) return wire.destroy();
    const { transcripts } = this.#tap;
    transcripts.splice(
      transcripts.findIndex((transcript) => transcript.client === client),
      1,
    );
    this.#visits.set(wire.connected.sessionId, wire);
    for (const [index, [type, body]] of EXPECTED.entries()) if (!wire.closed) wire.request(index + 1, type, body);
    while (!wire.closed) {
      wire.request(-2, OpCode.ping);
      await sleep(timers, POLL_MS);
    }
  }
}
