import { once } from "node:events";
import { rmSync } from "node:fs";
import { createServer } from "node:net";
import { BrokerProbes } from "../../admin/health/survey-brokers.ts";
import type { Brokers } from "../../run/local-cluster/readiness.ts";
import type { Host } from "../../host/host.ts";
import { GROUP_METADATA_TOPIC } from "../../kafka/protocol/internal-topics.ts";
import { must } from "../../lib/assert.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { printable } from "../../lib/text/printable.ts";

const REQUEST_MS_MAX = 1500;
/** Long enough for brokers that start together, and well within the start period of the image's check. */
const BROKERS_WAIT_MS = 15_000;

/** Answers container/bin/odradek-health on a Unix socket, which needs no port, no login and no second Node.js. */
export async function serveHealth(path: string, unready: () => Promise<string | undefined>): Promise<void> {
  rmSync(path, { force: true });
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on("error", () => undefined).resume();
    void unready().then((reason) => socket.end(reason === undefined ? "ready\n" : `not ready: ${printable(reason)}\n`));
  });
  await once(server.listen(path).unref(), "listening");
}

/**
 * Says why no group can work yet, but only for a while: the other brokers may be waiting until this one is healthy.
 * A broker that this process cannot ask gets the benefit of the doubt.
 */
export function groupCheck(
  host: Host,
  replicas: number,
  access: () => Promise<Brokers>,
): () => Promise<string | undefined> {
  let isMet = replicas <= 1;
  const check = async (): Promise<string | undefined> => {
    const { bootstrap, security } = await access();
    const [probes, own] = [
      new BrokerProbes(host, REQUEST_MS_MAX, security),
      must(bootstrap[0], "the broker's address"),
    ];
    const brokers = (await probes.ask(own)).metadata?.brokers.length ?? replicas;
    const topics = brokers < replicas ? await probes.topics(own, { thorough: false }) : undefined;
    if (topics === undefined || topics.some(({ name }) => name === GROUP_METADATA_TOPIC)) return undefined;
    return (
      `groups need ${replicas} brokers, and the cluster has ${brokers}: ` +
      `start the others, or set KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=${brokers}`
    );
  };
  const deadline = host.clock.monotonicMs() + BROKERS_WAIT_MS;
  return async () => {
    // This check only delays the first healthy result, so it must not fail a broker that runs.
    const reason = isMet ? undefined : await check().catch(ignoreOperational);
    if (reason !== undefined && host.clock.monotonicMs() < deadline) return reason;
    if (reason !== undefined) host.log.child("container").warn(`Healthy, but groups cannot work yet: ${reason}`);
    isMet = true;
    return undefined;
  };
}
