import { standbySites } from "./standby-sites.ts";

/** Two simulated clusters, of which `target` is in use. The source has these topics, each with the records `a` and `b`. */
export async function moveSites(topics: readonly string[], sizes: Parameters<typeof standbySites>[0] = {}) {
  const sites = await standbySites(sizes);
  const { source, target } = sites;
  for (const topic of topics) {
    await source.succeed(`topics create ${topic} --partitions 1`);
    await source.write(topic, "a b");
  }
  await target.succeed("topics create own --partitions 1");
  await target.write("own", "x");
  return sites;
}
