import { nearest } from "../../../lib/config/read.ts";
import { unknownKeyAdvice } from "../../../lib/config/yaml-source.ts";

export function clusterKeyAdvice(key: string, known: readonly string[]): string {
  const isHost = known.includes("address");
  if (isHost && /^(?:ip|ip_?addr(?:ess)?|addr|host|host_?name|name)$/i.test(key)) return "did you mean address?";
  if (isHost && /^(?:ssh|ports|paths|environment)\./.test(key)) return "this is set for all hosts, outside hosts";
  const [first = "", ...rest] = key.split(".");
  const mayBeSetting = rest.length > 0 && known.includes("settings") && nearest(key, known) === undefined;
  if (!mayBeSetting) return unknownKeyAdvice(key, known);
  // No key of a broker begins like one of these, as ssl.protocol does like ssh.user.
  const section = nearest(first, ["paths", "ports", "settings", "zookeeperSettings", "environment"]);
  return section === undefined || section === first
    ? "a broker's setting belongs under settings"
    : `did you mean ${[section, ...rest].join(".")}?`;
}
