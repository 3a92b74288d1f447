import fs from "node:fs";
import {
  monitorEventLoopDelay,
  performance,
  PerformanceObserver,
  type EventLoopUtilization,
  type PerformanceEntry,
} from "node:perf_hooks";
import process from "node:process";
import { BUILD } from "../../../lib/build.ts";
import { histogram, Histogram, labels, line, single, family, type Family } from "../../../lib/metrics.ts";
import type { Memory } from "../../memory.ts";
import type { CallbackTimes } from "./callbacks.ts";
import { openDescriptors, openFileLimit } from "../files/descriptors.ts";

/** A finer resolution wakes an idle process more often. */
const DELAY_RESOLUTION_MS = 20;

const DELAYS = ["min", "max", "mean"] as const;
const PERCENTILES = [50, 90, 99, 99.9] as const;

const GC_BOUNDS = Float64Array.of(0.001, 0.01, 0.1, 1, 2, 5);

/** By kind: perf_hooks' constants NODE_PERFORMANCE_GC_*. */
const GC_KINDS: Readonly<Record<number, string>> = { 1: "minor", 4: "major", 8: "incremental", 16: "weakcb" };

/**
 * Starts measuring this thread's event loop and returns its metrics, named like prom-client's defaults so that Node.js
 * dashboards work. The idle ratio is also exported under the names of the Kafka thread pools that the loop replaces.
 * The `loop` label distinguishes the loops of one process. Lag and idle ratio cover the time since the last scrape.
 */
export function loopFamilies(loop: string, callbacks: CallbackTimes, memory: Memory): readonly Family[] {
  const label = labels({ loop });
  callbacks.begin();
  const delay = monitorEventLoopDelay({ resolution: DELAY_RESOLUTION_MS });
  delay.enable();
  // The monitor records the interval between its timer ticks. Only the excess over the resolution is lag.
  const lag = (nanoseconds: number): number =>
    delay.count === 0 ? 0 : Math.max(0, nanoseconds / 1e9 - DELAY_RESOLUTION_MS / 1000);
  const collections = observeCollections();
  let before: EventLoopUtilization = performance.eventLoopUtilization();
  let idle = 1;
  const heap = (name: string, help: string, read: (usage: NodeJS.MemoryUsage) => number): Family =>
    family("gauge", name, help, () => {
      const usage = memoryUsage();
      return usage === undefined ? [] : [[label, read(usage)]];
    });
  const gauge = (name: string, help: string, read: () => number): Family =>
    family("gauge", name, help, () => [[label, read()]]);
  const share = (): number => idle;
  return [
    {
      name: "nodejs_eventloop_utilization",
      type: "gauge",
      help: "Fraction of time the event loop was busy since the last scrape",
      *lines() {
        const now = performance.eventLoopUtilization();
        const { utilization } = performance.eventLoopUtilization(now, before);
        before = now;
        idle = 1 - utilization;
        yield line("nodejs_eventloop_utilization", label, utilization);
      },
    },
    ...(loop === "broker"
      ? [
          gauge(
            "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
            "Fraction of time the event loop was idle, from 0 to 1",
            share,
          ),
          gauge(
            "kafka_network_socketserver_networkprocessoravgidle_percent",
            "Same as the request handler idle ratio: one event loop does both jobs",
            share,
          ),
          gauge(
            "kafka_network_socketserver_networkprocessoravgidlepercent",
            "The same ratio, under its name in the JMX exporter's example rules",
            share,
          ),
          family(
            "counter",
            "kafka_server_kafkarequesthandlerpool_requesthandleravgidlepercent_count",
            "Time that the event loop has been idle, in nanoseconds",
            () => [[label, Math.round(performance.eventLoopUtilization().idle * 1e6)]],
          ),
          diskBytes("read", "Bytes that the broker's process has read from disks (Linux only)"),
          diskBytes("write", "Bytes that the broker's process has written for disks (Linux only)"),
        ]
      : []),
    ...DELAYS.map((each) =>
      gauge(`nodejs_eventloop_lag_${each}_seconds`, `Event loop lag (${each}) since the last scrape`, () =>
        lag(delay[each]),
      ),
    ),
    ...PERCENTILES.map((each) =>
      gauge(
        `nodejs_eventloop_lag_p${String(each).replace(".", "")}_seconds`,
        `Event loop lag (percentile ${each}) since the last scrape`,
        () => lag(delay.percentile(each)),
      ),
    ),
    {
      name: "nodejs_eventloop_lag_seconds",
      type: "gauge",
      help: "Maximum event loop lag since the last scrape",
      *lines() {
        yield line("nodejs_eventloop_lag_seconds", label, lag(delay.max));
        delay.reset();
      },
    },
    histogram(
      "odradek_callback_seconds",
      "Time each callback blocks the event loop, including its microtasks and ticks",
      () => [[label, callbacks.seconds]],
    ),
    gauge(
      "odradek_callback_max_seconds",
      "Longest callback in the last one to two minutes",
      () => callbacks.seconds.recent(performance.now()).max,
    ),
    histogram("nodejs_gc_duration_seconds", "Garbage collection duration by kind", () =>
      Array.from(collections, ([kind, observed]) => [labels({ loop, kind }), observed]),
    ),
    heap("nodejs_heap_size_total_bytes", "Heap size of this thread", ({ heapTotal }) => heapTotal),
    heap("nodejs_heap_size_used_bytes", "Heap in use by this thread", ({ heapUsed }) => heapUsed),
    gauge("odradek_heap_live_bytes", "Heap in use after the last full collection", () => memory.liveHeapBytes?.() ?? 0),
    gauge("odradek_heap_limit_bytes", "The heap's part of the server's memory", () => memory.heapBytes),
    heap("nodejs_external_memory_bytes", "Off-heap memory, including buffers", ({ external }) => external),
  ];
}

/** A gauge, as under the JMX exporter, although it only grows. Source: LinuxIoMetricsCollector.scala. */
function diskBytes(direction: "read" | "write", help: string): Family {
  const pattern = new RegExp(String.raw`^${direction}_bytes: (\d+)$`, "m");
  return single("gauge", `kafka_server_kafkaserver_linux_disk_${direction}_bytes`, help, () => {
    try {
      const bytes = pattern.exec(fs.readFileSync("/proc/self/io", "latin1"))?.[1];
      return bytes === undefined ? undefined : Number(bytes);
    } catch {
      return undefined;
    }
  });
}

type GcEntry = PerformanceEntry & { readonly detail: { readonly kind: number } };

function observeCollections(): ReadonlyMap<string, Histogram> {
  const byKind = new Map(Object.values(GC_KINDS).map((kind) => [kind, new Histogram(GC_BOUNDS)]));
  new PerformanceObserver((list) => {
    for (const entry of list.getEntries() as GcEntry[])
      byKind.get(GC_KINDS[entry.detail.kind] ?? "")?.observe(entry.duration / 1000);
  }).observe({ entryTypes: ["gc"] });
  return byKind;
}

/** Process metrics, under the standard names of the Prometheus client libraries. */
export function processFamilies(): readonly Family[] {
  const startSeconds = Date.now() / 1000 - process.uptime();
  return [
    single("counter", "process_cpu_seconds_total", "CPU time of the process, user and system", () => {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1e6;
    }),
    single(
      "gauge",
      "process_start_time_seconds",
      "Start time of the process in seconds since the Unix epoch",
      () => startSeconds,
    ),
    single("gauge", "process_resident_memory_bytes", "Resident memory size of the process", () => memoryUsage()?.rss),
    single("gauge", "process_open_fds", "Open file descriptors (Linux only)", openDescriptors),
    single("gauge", "process_max_fds", "Limit on open file descriptors (Linux only)", openFileLimit),
    family("gauge", "odradek_build_info", "Version, commit and build of Odradek", () => [
      [labels({ version: BUILD.version, commit: BUILD.commit ?? "", build: BUILD.build }), 1],
    ]),
    family("gauge", "nodejs_version_info", "Node.js version", () => [[labels({ version: process.version }), 1]]),
  ];
}

/** On Linux it fails without /proc, or without a free descriptor. */
function memoryUsage(): NodeJS.MemoryUsage | undefined {
  try {
    return process.memoryUsage();
  } catch {
    return undefined;
  }
}
