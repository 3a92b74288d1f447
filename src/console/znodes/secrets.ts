import { isSensitiveConfig } from "../../kafka/config/describe.ts";
import { decodeConfig, encodeConfig } from "../../kafka/znodes/config.ts";
import { errorCode } from "../../lib/error.ts";
import { hidden, mentionsSecret } from "../../lib/text/secrets.ts";

/** At any depth, because the ensemble may hold other clusters under their chroot paths. */
const CONFIG_PATH = /\/config\/(?:brokers|users|clients|topics|ips)\//;

/**
 * The data without passwords, SCRAM credentials and the values that DescribeConfigs hides; the same buffer if it has
 * none. A config that cannot be parsed is hidden whole. `path` includes the chroot.
 */
export function withoutSecrets(path: string, data: Buffer | null): Buffer | null {
  if (data === null || data.length === 0 || !CONFIG_PATH.test(path)) return data;
  try {
    const config = [...decodeConfig(path, data)];
    const isHidden = (entry: readonly [string, string]): boolean =>
      isSecret(entry) || isHiddenByBrokers(path, entry[0]);
    if (config.some(isHidden))
      return encodeConfig(new Map(config.map((entry) => [entry[0], isHidden(entry) ? hidden : entry[1]])));
    return isSecret(["", data.toString()]) ? Buffer.from(hidden) : data;
  } catch (error) {
    if (errorCode(error) === "ERR_ZNODE") return Buffer.from(hidden);
    throw error;
  }
}

function isHiddenByBrokers(path: string, key: string): boolean {
  if (path.includes("/config/brokers/")) return isSensitiveConfig("broker", key);
  return path.includes("/config/topics/") && isSensitiveConfig("topic", key);
}

function isSecret([key, value]: readonly [string, string]): boolean {
  return mentionsSecret(key) || mentionsSecret(value) || /^SCRAM-/i.test(key) || /stored_key=|server_key=/.test(value);
}

/** A digest id is `user:hash`, and the hash can be attacked offline. */
export function aclIdText(scheme: string, id: string): string {
  return `${scheme}:${scheme === "digest" ? id.replace(/:.*/s, `:${hidden}`) : id}`;
}
