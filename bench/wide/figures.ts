import { demotedBrokers } from "../busy/figures.ts";

export interface Step {
  readonly cpuMs: number;
  readonly broker: number;
}

/** What the brokers' output tells about an action. */
export interface Logged {
  /** Only Odradek has it. */
  readonly longestStep: Step | undefined;
  readonly sessionsLost: number;
  readonly demoted: number;
}

export interface Figures extends Logged {
  readonly outcome: "finished" | "did not finish" | "failed";
  readonly seconds: number;
  /** Of the broker that is the controller at the end; undefined unless the action has finished. */
  readonly controller: { readonly broker: number; readonly cpuSeconds: number } | undefined;
  /** Of all servers, as is the memory after the action. */
  readonly cpuSeconds: number;
  readonly memoryMegabytes: number;
  readonly bytes: number | undefined;
}

/** Odradek's line, and Apache's for the broker's main session. Its authorizer has another. */
const SESSION_LOST = /ZooKeeper session expired|\[ZooKeeperClient Kafka server\] Session expired/g;

/** `outputs` is by broker. Only the demotions of `running` brokers count. */
export function loggedIn(outputs: ReadonlyMap<number, string>, running: readonly number[]): Logged {
  const steps = [...outputs].flatMap(([broker, output]) =>
    Array.from(output.matchAll(/^loop-probe (.*)$/gm), ([, json = ""]) => ({
      cpuMs: (JSON.parse(json) as { cpuMs: number }).cpuMs,
      broker,
    })),
  );
  const all = [...outputs.values()].join("\n");
  const demoted = new Set(demotedBrokers(all));
  return {
    longestStep: steps.toSorted((a, b) => a.cpuMs - b.cpuMs).at(-1),
    sessionsLost: all.match(SESSION_LOST)?.length ?? 0,
    demoted: running.filter((id) => demoted.has(id)).length,
  };
}
