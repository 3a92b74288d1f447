import { resolve } from "node:path";
import type { Host } from "../../host/host.ts";
import { isTlsError } from "../../host/tls/errors.ts";
import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { isOtherClusterError } from "../../kafka/client/connection/security.ts";
import { formatAddress, parseAddress, type Address } from "../../lib/network/address.ts";
import { OperationalError, toError, UsageError } from "../../lib/error.ts";
import { hidden, hideSecrets } from "../../lib/text/secrets.ts";
import type { SecurityOptions } from "./client-security.ts";
import { placeOf, type Property } from "../../lib/java/properties.ts";

export const DEFAULT_PORT = 9092;
/** What Kafka's clients skip before a host, such as `PLAINTEXT://`. Source: Utils.java, getHost. */
const PREFIX = /^.*[/@=](?=.*:\d+$)|^\w+:\/\//;

/**
 * Parses `host:port,[::1]:port,PLAINTEXT://host:port,:port,...`. Without `defaultPort` every address needs a port, as
 * in Kafka's scripts. Spaces and semicolons separate addresses too, where Kafka would use only the last one. Throws
 * ERR_USAGE naming the option.
 */
export function parseBootstrap(
  text: string,
  option: string,
  { defaultPort }: { readonly defaultPort?: number } = {},
): Address[] {
  const invalid = (part: string): OperationalError => {
    const shown = (given: string): string => hideSecrets(given.replace(/[^/,]*@/g, ""));
    return new UsageError(
      `${option} ${shown(text)}: expected a comma-separated list of host:port, got "${shown(text) === text ? part : hidden}"`,
    );
  };
  const parts = text.split(/[\s,;，；"']+/).filter((part) => part !== "");
  if (parts.length === 0) throw invalid(text);
  return parts.map((part) => {
    const address = parseAddress(part.replace(PREFIX, ""));
    const port = address?.port ?? defaultPort;
    if (address === undefined || port === undefined || port === 0 || /[/=]/.test(address.host)) throw invalid(part);
    return { host: address.host, port };
  });
}

/** Throws ERR_USAGE, naming the property and its line, unless it is a list of brokers. */
export function checkBrokers(property: Property): void {
  parseBootstrap(property.value, `${placeOf(property)}: ${property.key}`, { defaultPort: DEFAULT_PORT });
}

export interface BootstrapOptions extends SecurityOptions {
  readonly bootstrap?: string | undefined;
  /** Same as `bootstrap`, under the name that Kafka's scripts use. */
  readonly bootstrapServer?: string | undefined;
  readonly dir: string;
}

/**
 * The brokers given with `--bootstrap` or `--bootstrap-server`, or else those of the cluster in `--dir`.
 * Throws ERR_USAGE if both options are given with different values.
 */
export async function bootstrapOf({ bootstrap, bootstrapServer, dir }: BootstrapOptions): Promise<Address[]> {
  if (bootstrap !== undefined && bootstrapServer !== undefined && bootstrap !== bootstrapServer)
    throw new UsageError(
      `--bootstrap ${bootstrap} conflicts with --bootstrap-server ${bootstrapServer}: they are the same option, so use only one`,
    );
  const [option, text] = bootstrap === undefined ? ["--bootstrap-server", bootstrapServer] : ["--bootstrap", bootstrap];
  if (text !== undefined) return parseBootstrap(text, option, { defaultPort: DEFAULT_PORT });
  // Imported lazily: Kafka's scripts never need it, and it would slow their startup.
  const { existingCluster } = await import("../../run/local-cluster/cluster-directory.ts");
  const { nodes } = await existingCluster(resolve(dir));
  return nodes.map(({ kafka }) => kafka);
}

/** Minimum interval between two reports of the same error. */
const REPEAT_INTERVAL_MS = 5000;

/** Returns a function that prints each error at once, and repeats of it at most every few seconds. */
export function errorReporter({ clock }: Host, err: (line: string) => void): (error: Error) => void {
  const reportedMs = new Map<string, number>();
  return ({ message }) => {
    const nowMs = clock.monotonicMs();
    if (nowMs - (reportedMs.get(message) ?? -Infinity) < REPEAT_INTERVAL_MS) return;
    reportedMs.set(message, nowMs);
    err(message);
  };
}

/** Returns a function that says, once, that the directory's cluster is stopped, if that may explain the error. */
export function absenceReporter(client: KafkaClient, err: (line: string) => void): (error: unknown) => void {
  let isReported = false;
  return (error) => {
    // Another cluster may hold the port, also with other TLS settings.
    const mayBeAbsent = client.isRetriable(error) || isOtherClusterError(error) || isTlsError(error);
    const absence = mayBeAbsent && !isReported && client.brokerIds.length === 0 ? client.whyAbsent() : undefined;
    if (absence === undefined) return;
    isReported = true;
    err(absence);
  };
}

const RETRY_BACKOFF_MS = 250;

/**
 * Resolves once a broker has responded. Retriable errors are printed as they occur. Rejects with ERR_UNREACHABLE after
 * `forMs`, and at once if only another cluster responds or the client is closed.
 */
export async function waitForCluster(
  client: KafkaClient,
  bootstrap: readonly Address[],
  forMs: number,
  err: (line: string) => void,
  reportAbsence = absenceReporter(client, err),
): Promise<void> {
  const { clock } = client.host;
  const untilMs = clock.monotonicMs() + forMs;
  const report = errorReporter(client.host, err);
  const where = bootstrap.map(formatAddress).join(", ");
  for (;;) {
    try {
      await client.metadata([]);
      return;
    } catch (error) {
      reportAbsence(error);
      if (!client.isRetriable(error)) throw error;
      const { message } = toError(error);
      if (clock.monotonicMs() + RETRY_BACKOFF_MS >= untilMs)
        throw new OperationalError(
          "ERR_UNREACHABLE",
          `no broker reachable at ${where} within ${forMs / 1000} s: ${message}`,
          { cause: error },
        );
      report(
        new OperationalError(
          "ERR_UNREACHABLE",
          `no broker reachable at ${where} yet, retrying for up to ${forMs / 1000} s: ${message}`,
        ),
      );
      await client.pause(RETRY_BACKOFF_MS);
    }
  }
}
