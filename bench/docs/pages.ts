import type { Case } from "../case.ts";
import { STEADY_RATES } from "../cases/steady.ts";
import { SUSTAINED_MINUTES } from "../cases/sustained.ts";
import { invalid } from "../options.ts";
import { digits, markdownTable, peerName, table } from "../report.ts";
import type { Row, Value } from "../rows.ts";
import type { Run } from "../saved-run.ts";
import { ROUND_SECONDS } from "../scale.ts";
import { versions } from "../settings.ts";
import type { Generated } from "./generated.ts";
import { METHOD } from "./method.ts";

export const CHART = "images/benchmarks.svg";

function steadyHeadline(load: "low" | "half"): readonly [string, string, string, string] {
  const rate = digits(STEADY_RATES[load]);
  return [
    `steady-${load}`,
    "cpu",
    `CPU time at ${rate} records/s, four groups, Java's clients`,
    `CPU 时间（每秒 ${rate} 条消息，四个消费组，Java 客户端）`,
  ];
}

/** The rows of the READMEs: a case, a figure, and the title in each language. */
const HEADLINES = [
  ["start", "seconds", "Cluster start to first acknowledged record", "从启动集群到第一条消息得到确认"],
  ["start", "idle", "Cluster memory, idle", "集群内存占用（空闲）"],
  ["sustained", "memory", "Cluster memory, at full load", "集群内存占用（满负载）"],
  steadyHeadline("low"),
  steadyHeadline("half"),
  [
    "produce-rdkafka-1024-none",
    "megabytesPerSecond",
    "Produce, `acks=all`, 1 KB records, librdkafka",
    "生产吞吐量（`acks=all`，每条消息 1 KB，librdkafka）",
  ],
  [
    "consume-rdkafka",
    "megabytesPerSecond",
    "Consume from the page cache, librdkafka",
    "消费吞吐量（从页缓存读取，librdkafka）",
  ],
  [
    "sustained",
    "megabytesPerSecond",
    `Produce and consume for ${SUSTAINED_MINUTES} minutes, Apache's perf tools`,
    `持续生产并消费 ${SUSTAINED_MINUTES} 分钟（Apache 的性能测试工具）`,
  ],
  ["latency-100", "p50Ms", "End-to-end latency at 100 records/s, p50", "端到端延迟 p50（每秒 100 条消息）"],
] as const;

/** The run with only its core cases. Throws unless it followed the method that the pages state. */
export function publishable(run: Run, cases: readonly Case[]): Run {
  if (run.changes !== "") throw invalid(`the run was made with ${run.changes}; publish one without options`);
  const core = cases.filter((each) => each.core === true).map(({ id }) => id);
  const results = run.results.filter(({ id, failures }) => core.includes(id) && failures.length === 0);
  const lacking = core.filter((id) => !results.some((result) => result.id === id));
  if (lacking.length > 0) throw invalid(`${lacking.join(", ")} failed or did not run; run npm run bench -- --continue`);
  return { ...run, results };
}

export function pagesOf(run: Run): Generated {
  /** Odradek's value and the best peer's, if the row compares them. */
  const compared = (id: string, key: string): { ours: string; theirs: string; peer: string } | undefined => {
    const row = run.results.find((result) => result.id === id)?.rows.find(({ figure }) => figure.key === key);
    const best = row?.peers[0];
    if (row?.ratio === undefined || best === undefined) return undefined;
    return { ours: amount(row, row.ours), theirs: amount(row, best), peer: peerName(best.side) };
  };
  const headlines = (language: 0 | 1, version: string): string =>
    markdownTable(
      ["", `Odradek ${run.version}`, "Apache Kafka", version],
      HEADLINES.flatMap(([id, key, ...titles]) => {
        const found = compared(id, key);
        return found === undefined ? [] : [[titles[language], found.ours, found.theirs, found.peer]];
      }),
    );
  if (compared("start", "seconds") === undefined || compared("start", "idle") === undefined)
    throw invalid("the run does not compare start and memory");
  const memory = compared("sustained", "memory");
  const { apache, kraft } = versions;
  return {
    "docs/operate/sizing.md":
      memory === undefined ? {} : { memory: `${memory.ours}, and Apache Kafka's took ${memory.theirs}` },
    "docs/reference/benchmarks.md": {
      method: METHOD,
      results: `${table(run, { goals: false })}\n![Odradek against the best peer in each case](../${CHART})\n`,
    },
    "README.md": {
      results: `Three nodes on a machine that they share with the client, against the better of Apache Kafka ${apache} and ${kraft}, with
warm JVMs. Loads run for at least ${ROUND_SECONDS} s. [Benchmarks](docs/reference/benchmarks.md) has the machine, the method, the spread
and all other rows.

${headlines(0, "Version")}`,
    },
    "README.zh.md": {
      results: `下表是三节点集群与 Apache Kafka ${apache}、${kraft} 中较优者的对比（JVM 已预热），集群与客户端共用一台机器。每轮负载至少持续 ${ROUND_SECONDS} 秒。\
机器配置、测试方法、波动范围和其余场景见[基准测试](docs/reference/benchmarks.md)。

${headlines(1, "版本")}`,
    },
  };
}

function amount({ figure }: Row, { median }: Value): string {
  return `${digits(median)} ${figure.unit}`;
}
