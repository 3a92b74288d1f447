import type { ZooKeeperClient } from "../../../src/zookeeper/client/client.ts";

/** Creates znodes below /consumers, with their parents. */
export async function writeConsumerZnodes(
  client: ZooKeeperClient,
  znodes: Readonly<Record<string, string>>,
): Promise<void> {
  for (const [path, data] of Object.entries(znodes)) {
    const names = path.split("/");
    for (let depth = 1; depth < names.length; depth++)
      await client.create(`/consumers/${names.slice(0, depth).join("/")}`, null);
    const created = await client.create(`/consumers/${path}`, Buffer.from(data));
    if (!created.ok) throw new Error(`failed to create ${path}: ${created.code}`);
  }
}
