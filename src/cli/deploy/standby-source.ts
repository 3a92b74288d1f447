import type { ClusterSpec } from "../../run/deploy/cluster-file/spec.ts";
import { FILE_BYTES_MAX, sourceLoginDirectory } from "../../run/deploy/layout.ts";
import {
  LOGIN_FILE,
  sourceOfClusterFile,
  type FollowedSource,
  type LoginFiles,
} from "../../run/deploy/standby-service/source.ts";
import type { Host } from "../../host/host.ts";
import { KERBEROS_MODULE, keytabOf } from "../../host/kerberos/login-module.ts";
import { must } from "../../lib/assert.ts";
import { isProviderKey } from "../../lib/config/providers.ts";
import { UsageError } from "../../lib/error.ts";
import { formatLoginModule, parseLoginModule } from "../../lib/java/jaas.ts";
import { formatProperties, type Properties } from "../../lib/java/properties.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { DEFAULT_PORT, parseBootstrap } from "../connection/bootstrap.ts";
import { BROKERS_KEY, REGISTRY_KEYS } from "../connection/client-file.ts";
import { ClientConfig, readProperties } from "../connection/client-properties.ts";
import { connectOf } from "../odradek/subject.ts";
import { readUserFile } from "../options/user-file.ts";
import { existingProfile } from "../profiles/store.ts";

const STORE_KEY = /^(?:(?:zookeeper\.)?ssl\.\w+\.location|sasl\.kerberos\.keytab)$/;
const JAAS_KEY = "sasl.jaas.config";

/** Reads what the section `standby` names on the operator's machine. */
export async function readFollowedSource(
  host: Host,
  spec: ClusterSpec,
  installed: LoginFiles,
): Promise<FollowedSource> {
  const { from, fromBootstrap, fromZookeeper, fromCommandConfig, fromProfile } = must(
    spec.standby,
    "standby section",
  ).source;
  if (from !== undefined) return sourceOfClusterFile(host, from, spec, installed);

  const path = fromProfile === undefined ? fromCommandConfig : existingProfile(fromProfile).file;
  const file = path === undefined ? undefined : { option: "standby.fromCommandConfig", path };
  const properties = await readProperties({ disk: host.disk, file });
  const brokers = fromBootstrap ?? new ClientConfig(properties, []).text(BROKERS_KEY);
  if (brokers === undefined) throw new UsageError(`${path} has no ${BROKERS_KEY}, so add standby.fromBootstrap`);
  const origin = fromBootstrap === undefined ? BROKERS_KEY : "standby.fromBootstrap";
  const ensemble = fromZookeeper === undefined ? undefined : connectOf(fromZookeeper, "standby.fromZookeeper");
  return {
    bootstrap: parseBootstrap(brokers, origin, { defaultPort: DEFAULT_PORT }).map(formatAddress).join(","),
    zookeeper: ensemble && ensemble.servers.map(formatAddress).join(",") + ensemble.chroot,
    files: await loginFiles(host, properties, sourceLoginDirectory(spec)),
  };
}

/** The properties, whose variables are already resolved, and a copy of each store that they name. */
async function loginFiles({ disk }: Host, properties: Properties, directory: string): Promise<LoginFiles> {
  const files = new Map<string, Buffer>();
  const settings = new Map<string, string>();
  for (const { key, value } of properties.values()) {
    if (isProviderKey(key) || Object.values<string>(REGISTRY_KEYS).includes(key)) continue;
    const path = value.trim();
    // librdkafka's "probe" means the system's authorities.
    const namesStore = STORE_KEY.test(key) && path !== "" && path !== "probe";
    if (namesStore) files.set(key, await readUserFile(disk, { option: key, path }, FILE_BYTES_MAX));
    settings.set(key, namesStore ? `${directory}/${key}` : value);
  }
  const jaas = settings.get(JAAS_KEY);
  const module = jaas?.includes(KERBEROS_MODULE) === true ? parseLoginModule(jaas, JAAS_KEY) : undefined;
  const keytab = module && keytabOf(module.options);
  if (module !== undefined && keytab !== undefined) {
    files.set("keytab", await readUserFile(disk, { option: JAAS_KEY, path: keytab }, FILE_BYTES_MAX));
    const options = new Map(module.options).set("keyTab", `${directory}/keytab`);
    settings.set(JAAS_KEY, formatLoginModule({ ...module, options }));
  }
  // With a blank before "=", no line is read by kcat's rules for backslashes.
  const text = formatProperties(settings).replace(/^([\w.]+)=/gm, "$1 = ");
  return files.set(LOGIN_FILE, Buffer.from(text));
}
