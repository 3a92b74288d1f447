import { InvalidArgumentError, Option, type Command } from "commander";
import type { FaultReport, InjectionReport, NodeFault } from "../../../console/server/fault-control.ts";
import { ExitCode } from "../../io/command-io.ts";
import { positive, type RunAdmin } from "../cluster-command.ts";
import type { FaultTarget } from "./fault-client.ts";
import { duration } from "../../options/quantities.ts";
import { dryRunOption } from "../../options/dry-run.ts";

interface FaultOptions extends FaultTarget {
  readonly json?: boolean;
}

interface InjectOptions extends FaultOptions {
  readonly error?: string | number;
  readonly disconnect?: boolean;
  readonly delay?: number;
  readonly topic?: string;
  readonly times?: number;
}

const NODE_COMMANDS: Readonly<Record<NodeFault, readonly [description: string, done: string]>> = {
  kill: ["kill a node like kill -9; it stays down", "killed"],
  stop: ["stop a node cleanly; it stays down", "stopped"],
  start: ["start a node that is down, and wait until it serves", "started"],
  pause: ["freeze a node: its connections stay open, but it responds to nobody", "paused"],
  resume: ["end a node's pause", "resumed"],
  isolate: ["cut a node off from the other nodes; clients still reach it", "isolated"],
};

/** Declares `odradek fault`, a client of the console's routes below /api/faults. */
export function addFault(program: Command, directory: string, run: RunAdmin): void {
  const fault = program.command("fault").description("cause faults in a cluster that runs with odradek up --faults");
  const command = (usage: string, description: string): Command =>
    fault
      .command(usage)
      .description(description)
      .option("--dir <directory>", "the cluster's directory", directory)
      .addOption(new Option("--console <url>", "the cluster's console").argParser(consoleUrl).conflicts("dir"))
      .option("--token-file <file>", "a file with the console's token (default: ODRADEK_CONSOLE_TOKEN)")
      .option("--json", "print JSON");
  const call = <T>(
    options: FaultOptions,
    route: string,
    lines: (result: T) => string[],
    body?: object,
  ): Promise<void> =>
    run(async (io) => {
      const [method = "", path = ""] = route.split(" ");
      const result = await (await import("./fault-client.ts")).callFaults<T>(options, method, path, body);
      for (const line of options.json === true ? [JSON.stringify(result)] : lines(result)) io.out(line);
      return ExitCode.ok;
    });

  command("list", "show each node's state, and the injections").action((options: FaultOptions) =>
    call(options, "GET", ({ nodes, injections }: FaultReport) => [
      ...nodes.map(({ id, state }) => `node ${id}: ${state}`),
      ...injections.map(injectionLine),
    ]),
  );
  for (const [action, [description, done]] of Object.entries(NODE_COMMANDS)) {
    command(action, description)
      .argument("<node>", "the node's number", positive)
      .action((node: number, options: FaultOptions) =>
        call(options, `POST /nodes/${node}/${action}`, () => [`${done} node ${node}`]),
      );
  }
  command("heal", "end every isolation").action((options: FaultOptions) =>
    call(options, "POST /heal", () => ["no node is isolated"]),
  );
  command("inject <api>", "make clients' requests of an API, such as Produce, fail or slow down; prints an id")
    .option("--error <name>", "respond with this error, such as NOT_ENOUGH_REPLICAS, or its code", nameOrCode)
    .option("--disconnect", "close the connection")
    .option("--delay <duration>", "hold back the response", duration)
    .option("--topic <name>", "hit only requests that name this topic")
    .option("--times <n>", "how many requests to hit (default: all)", positive)
    .action((api: string, { error, disconnect, delay: delayMs, topic, times, ...options }: InjectOptions) => {
      const body = { api, error, disconnect, delayMs, topic, times };
      return call(options, "POST /injections", ({ id }: InjectionReport) => [String(id)], body);
    });
  command("remove", "remove an injection, and show how many requests it has hit")
    .argument("<id>", "the id that inject printed", positive)
    .action((id: number, options: FaultOptions) =>
      call(options, `DELETE /injections/${id}`, (removed: InjectionReport) => [`removed ${injectionLine(removed)}`]),
    );
  command("leader <topic>", "print the node that leads a partition; waits for a failover that is due")
    .option("--partition <n>", "the partition", "0")
    .action((topic: string, options: FaultOptions & { partition: string }) => {
      const query = new URLSearchParams({ topic, partition: options.partition });
      return call(options, `GET /leader?${query.toString()}`, ({ leader }: { leader: number }) => [String(leader)]);
    });
  command("wait", "wait until the nodes without a fault lead all partitions and make up their ISRs")
    .option("--timeout <duration>", "how long to wait, up to 4m", duration, 30_000)
    .action((options: FaultOptions & { timeout: number }) =>
      call(options, `GET /healthy?timeoutMs=${options.timeout}`, () => ["the cluster is healthy"]),
    );
  command("reset", "end all faults, start all nodes, and DELETE all topics, groups and transactions")
    .addOption(dryRunOption())
    .action((options: FaultOptions & { dryRun?: boolean }) =>
      options.dryRun === true
        ? call(options, "GET", () => [
            "would end all faults, start all nodes, and delete all topics, groups and transactions",
          ])
        : call(options, "POST /reset", () => ["the cluster is reset"]),
    );
}

function injectionLine({ id, api, count, ...rest }: InjectionReport): string {
  const details = Object.entries(rest).map(([name, value]) => ` ${name}=${value}`);
  return `injection ${id}: ${api}${details.join("")}, hits: ${count}`;
}

function nameOrCode(text: string): string | number {
  return /^-?\d+$/.test(text) ? Number(text) : text;
}

function consoleUrl(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || !/^https?:$/.test(url.protocol))
    throw new InvalidArgumentError("expected an address such as http://localhost:8080.");
  return url.origin;
}
