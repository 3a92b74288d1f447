import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Prng } from "../../src/lib/prng.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { createPartitionsEverywhere } from "../topics.ts";
import { HEADERS } from "./order-schema.ts";
import { check, shell, workDirectory } from "./shell.ts";

const NAMES = ["王伟", "李娜", "Ann Lee", "José"];
const WORDS = "订单 已经 发货 尽快 处理 客户 要求 退款 快递 仓库 地址 电话 周末 送达 发票 谢谢".split(" ");

/** The status of the first order, and of one in every so many. */
export const RARE = { status: "disputed", every: 10_000 } as const;

/** The name of a file whose lines each have a key, a tab, and an order of about 400 B in JSON. */
export function ordersFile(count: number): string {
  const name = `orders-${count}.txt`;
  const path = join(workDirectory(), name);
  if (existsSync(path)) return name;
  const prng = new Prng(1);
  const lineOf = (id: number): string => {
    const user = prng.below(1e6);
    const order = {
      id,
      trace: Array.from({ length: 4 }, () => prng.next().toString(16)).join(""),
      status: id % RARE.every === 0 ? RARE.status : "paid",
      user: { name: prng.pick(NAMES), email: `u${user}@example.com` },
      amount: prng.below(100_000) / 100,
      time: 1.8e12 + id,
      items: Array.from({ length: 2 }, () => ({ sku: `SKU-${prng.below(1e5)}`, quantity: prng.below(20) })),
      note: Array.from({ length: 24 }, () => prng.pick(WORDS)).join(""),
    };
    return `user-${user}\t${JSON.stringify(order)}\n`;
  };
  writeFileSync(path, Array.from({ length: count }, (_, id) => lineOf(id)).join(""));
  return name;
}

/** The options that add the headers, for a tool that puts `separator` between name and value. */
export function headerOptions(separator: string): string {
  return Object.entries(HEADERS)
    .map((header) => `-H ${header.join(separator)}`)
    .join(" ");
}

export function kcatProducer(topic: string, file: string): string {
  return `kcat -P -b $BROKERS -t ${topic} -K '\\t' ${headerOptions("=")} -l ${file}`;
}

/** By default, kcat pauses for a second whenever its queue is full, and waits at each partition's end. */
export function kcatConsumer(topic: string): string {
  const prompt = "-X fetch.wait.max.ms=10 -X queued.min.messages=10000000 -X queued.max.messages.kbytes=1000000";
  return `kcat -C -b $BROKERS -t ${topic} -e -q ${prompt}`;
}

export const PARTITIONS = 3;

/** Creates a topic that has the orders of `file`, so many times. */
export async function fillTopic(cluster: Contestant, topic: string, file: string, times = 1): Promise<void> {
  await createPartitionsEverywhere(cluster, topic, PARTITIONS);
  for (let count = 0; count < times; count++) await shell(cluster, kcatProducer(topic, file));
}

/** A checksum of the keys, values and headers of a topic, whatever their order, and their length. */
export function contentOf(cluster: Contestant, topic: string): Promise<string> {
  return shell(cluster, `${kcatConsumer(topic)} -f '%k %h %s\\n' | LC_ALL=C sort | cksum`);
}

export async function checkCount(cluster: Contestant, topic: string, expected: number): Promise<void> {
  check(`records in ${topic}`, await shell(cluster, `${kcatConsumer(topic)} -f '\\n' | wc -l`), expected);
}
