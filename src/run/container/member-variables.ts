import { nearest } from "../../lib/config/read.ts";
import { memberKeys, PROMETHEUS_PROVIDER } from "../../zookeeper/config/member-keys.ts";
import { keyFinder, Settings } from "./settings.ts";
import type { Variable, Variables } from "./variables.ts";

const FILES = ["/conf/zoo.cfg", "/bitnami/zookeeper/conf/zoo.cfg", "/opt/bitnami/zookeeper/conf/zoo.cfg"];
const PREFIX = /^(ZOOKEEPER_|ZOO_CFG_|ZOO_)/;
const findKey = keyFinder(Object.keys(memberKeys));

/** The variables that are not named after their keys. */
const RENAMED: Readonly<Record<string, string>> = {
  ZOO_PORT: "clientPort",
  ZOO_PORT_NUMBER: "clientPort",
  ZOO_AUTOPURGE_INTERVAL: "autopurge.purgeInterval",
  ZOO_AUTOPURGE_RETAIN_COUNT: "autopurge.snapRetainCount",
  ZOO_ADMIN_SERVER_PORT_NUMBER: "admin.serverPort",
  ZOO_PROMETHEUS_METRICS_PORT_NUMBER: "metricsProvider.httpPort",
};
const FLAGS: Readonly<Record<string, string>> = {
  ZOO_ADMINSERVER_ENABLED: "admin.enableServer",
  ZOO_ENABLE_ADMIN_SERVER: "admin.enableServer",
  ZOO_LISTEN_ALLIPS_ENABLED: "quorumListenOnAllIPs",
  ZOO_RECONFIG_ENABLED: "reconfigEnabled",
  ZOO_STANDALONE_ENABLED: "standaloneEnabled",
};

/** The keys that a mounted file and the variables of the zookeeper, cp-zookeeper and Bitnami images set. */
export function readMemberVariables(variables: Variables): Settings {
  const settings = Settings.fromFile(variables, "ODRADEK_ZOOKEEPER_PROPERTIES", FILES);
  for (const [name, key] of Object.entries(RENAMED)) settings.setFrom(key, variables.take(name));
  for (const [name, key] of Object.entries(FLAGS)) {
    const value = variables.flag(name);
    if (value !== undefined) settings.set(key, String(value), name);
  }
  if (variables.flag("ZOO_ENABLE_PROMETHEUS_METRICS") === true)
    settings.set("metricsProvider.className", PROMETHEUS_PROVIDER, "ZOO_ENABLE_PROMETHEUS_METRICS");
  for (const { name } of variables.unused(PREFIX)) {
    const provider = /^ZOOKEEPER_AUTH_PROVIDER_(\w+)$/.exec(name)?.[1]?.toLowerCase();
    const key = provider === undefined ? findKey(name.replace(PREFIX, "")) : `authProvider.${provider}`;
    if (key !== undefined) settings.setFrom(key, variables.take(name));
  }
  const servers = variables.take("ZOO_SERVERS", "ZOOKEEPER_SERVERS");
  if (servers !== undefined) readServers(servers, settings);
  const extra = variables.take("ZOO_CFG_EXTRA");
  for (const line of extra?.value.trim().split(/\s+/) ?? []) {
    const [, key, value = ""] = /^([^=]+)=(.*)$/.exec(line) ?? [];
    if (key === undefined) variables.refuse("ZOO_CFG_EXTRA", "expected key=value, separated by blanks");
    else settings.set(key, value, "ZOO_CFG_EXTRA");
  }
  return settings;
}

export function memberVariableNear(name: string): string | undefined {
  const prefix = PREFIX.exec(name)?.[1];
  const key = prefix && nearest(name.slice(prefix.length), Object.keys(memberKeys));
  return key && prefix + key.replace(/\.|(?<=[a-z])(?=[A-Z])/g, "_").toUpperCase();
}

/** `server.1=a:2888:3888;2181 server.2=…`, `a:2888:3888;b:2888:3888` or `a:2888:3888::7,b:2888:3888::8`. */
function readServers({ name, value }: Variable, settings: Settings): void {
  // A semicolon separates servers only if a host and two ports follow it.
  const entries = value.split(/[\s,]+|;(?=[^;:\s,]+:\d+:\d)/).filter((entry) => entry !== "");
  for (const [index, entry] of entries.entries()) {
    const [, first, line = "", last] = /^(?:server\.(\d+)=)?(.*?)(?:::(\d+))?$/.exec(entry) ?? [];
    settings.set(`server.${first ?? last ?? index + 1}`, line, name);
  }
}
