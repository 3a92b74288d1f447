import { warning, type Finding } from "../../../admin/finding.ts";
import { isFile, readEndpoint, type ProviderHost } from "../../../kafka/security/sasl/identity-provider.ts";
import { parseJsonObject } from "../../../kafka/security/sasl/oauthbearer.ts";
import { OperationalError } from "../../../lib/error.ts";
import { brokerHosts } from "../cluster-file/brokers.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";

const RESPONSE_MS_MAX = 5000;

/** Brokers start without a provider's keys, so a wrong URL would fail no step. The servers may reach more than this machine. */
export async function checkProviders(host: ProviderHost, spec: ClusterSpec): Promise<Finding[]> {
  const checks = (brokerHosts(spec)[0]?.listeners ?? []).map(async ({ name, login }) => {
    if (login.kind !== "oauth") return [];
    const key = `listeners.${name}.oauth.keys`;
    const endpoint = { key, url: login.keys, timeoutMs: RESPONSE_MS_MAX, backoffMs: 1, retryMsMax: 0 };
    const unusable = (reason: string): Finding[] => [
      warning(
        "oauth-keys",
        `This machine ${reason}.`,
        "If the brokers can't either, they log that, and refuse all tokens.",
      ),
    ];
    try {
      const isUsable = isFile(endpoint) || Array.isArray(parseJsonObject(await readEndpoint(host, endpoint))?.["keys"]);
      return isUsable ? [] : unusable(`cannot use ${key}: it is not a JSON Web Key Set`);
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      return unusable(error.message);
    }
  });
  return (await Promise.all(checks)).flat();
}
