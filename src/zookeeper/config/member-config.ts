import { isWildcardAddress } from "../../host/net.ts";
import { formatAddress, type Address } from "../../lib/network/address.ts";
import { ConfigReading, type ConfigNote } from "../../lib/config/read.ts";
import type { ConfigValues } from "../../lib/config/key.ts";
import type { Properties } from "../../lib/java/properties.ts";
import { textLines } from "../../lib/text/text-file.ts";
import { checkSecurity, readAuthSchemes } from "./check-security.ts";
import { NON_MEMBER_KEY } from "./dynamic-files.ts";
import { isEnsembleKey, parseMember, readEnsemble, voters, type Ensemble, type Member } from "./ensemble.ts";
import { unusedOptionAdvice } from "./java-options.ts";
import { memberKeys } from "./member-keys.ts";
import { isAuthProviderKey } from "./security-keys.ts";

type Values = ConfigValues<typeof memberKeys>;

interface Derived {
  /** `quorum` if there are several voters or standaloneEnabled is false. */
  readonly mode: "standalone" | "quorum";
  /** The content of myid; undefined for a standalone member without one. */
  readonly myId: number | undefined;
  /** The main file's path. */
  readonly configFile: string;
  readonly ensemble: Ensemble;
  /** A config that a reconfig has proposed, and that this member has not seen committed. */
  readonly nextEnsemble: Ensemble | undefined;
  /** This member's own server line; undefined in standalone mode. */
  readonly self: Member | undefined;
  readonly role: Member["role"];
  /** Undefined if the member has no client port. */
  readonly clientAddress: Address | undefined;
  /** Undefined if the member has no port for TLS alone. */
  readonly secureClientAddress: Address | undefined;
  /** Undefined if the AdminServer does not run. */
  readonly adminAddress: Address | undefined;
  readonly authSchemes: ReadonlySet<"sasl" | "x509">;
  readonly dataLogDir: string;
  /** In ms. */
  readonly minSessionTimeout: number;
  readonly maxSessionTimeout: number;
}

type Replaced =
  | keyof Derived
  | "adminEnableServer"
  | "adminServerAddress"
  | "adminServerPort"
  | "clientPort"
  | "clientPortAddress"
  | "peerType"
  | "syncEnabled"
  | "observerSyncEnabled"
  | "dynamicConfigFile";

/**
 * A member's config, by camel-case name. Times are in ms, except `initLimit` and `syncLimit` (ticks). `preAllocSize` is
 * in KiB.
 */
export type MemberConfig = Omit<Values, Replaced> & Derived;

export interface MemberFiles {
  /** The main file. */
  readonly main: Properties;
  /** The main file's name, for error messages. */
  readonly origin: string;
  /** The content of <dataDir>/myid, if it exists. */
  readonly myId: string | undefined;
  /**
   * The dynamicConfigFile, if one is configured. `version` is the hexadecimal suffix of its name, or 0. `next` is the
   * `.dynamic.next` file, if it exists.
   */
  readonly dynamic:
    | { readonly lines: Properties; readonly version: number; readonly next?: Properties | undefined }
    | undefined;
}

export interface MemberReading {
  readonly config: MemberConfig;
  readonly warnings: readonly string[];
  /** The same warnings, with their keys and tags. */
  readonly notes: readonly ConfigNote[];
}

/**
 * Validates the config as ZooKeeper 3.5.9 does (server/quorum/QuorumPeerConfig.java). Throws a ConfigError that lists
 * every problem.
 */
export function readMemberConfig(files: MemberFiles): MemberReading {
  const { origin, dynamic } = files;
  const main = new Map(files.main);
  // Apache ZooKeeper ignores this line, so existing transaction logs are in dataDir and must not be left behind.
  const hiddenLogDir = main.get("dataLogDir")?.savedWith === "byte order mark" ? main.get("dataLogDir") : undefined;
  if (hiddenLogDir !== undefined) main.delete(hiddenLogDir.key);
  const reading: Reading = new ConfigReading(memberKeys, main, {
    origin,
    accepts: (key) => isEnsembleKey(key) || isAuthProviderKey(key) || key === "version" || key.startsWith("-D"),
    unknown: describeUnknownKey,
    paths: ["dataDir", "dataLogDir"],
  });
  if (hiddenLogDir !== undefined)
    reading.warn(
      hiddenLogDir,
      "ignored, as by Apache ZooKeeper, because a byte order mark precedes it: save the file without one, and move " +
        "any log.* files from version-2 in dataDir to version-2 in dataLogDir",
    );
  for (const property of main.values())
    if (property.key.startsWith("-D")) reading.warn(property, unusedOptionAdvice(property.key));
  const { values } = reading;
  if (dynamic !== undefined) checkDynamic(reading, main, dynamic.lines);
  const { ensemble: read, problems } = readEnsemble(dynamic?.lines ?? main);
  const ensemble: Ensemble = { ...read, version: dynamic?.version ?? read.version };
  for (const { property, message } of problems) reading.addProblem(property, message);

  const mode = values.standaloneEnabled && voters(ensemble).length <= 1 ? "standalone" : "quorum";
  const myId = readMyId(reading, files, mode);
  const nextEnsemble = values.reconfigEnabled ? readNext(reading, dynamic?.next, ensemble) : undefined;
  const self =
    mode === "quorum" && myId !== undefined
      ? (ensemble.members.find((member) => member.id === myId) ?? readNonMember(reading, myId, nextEnsemble))
      : undefined;
  checkEnsemble(reading, ensemble, mode);
  if (mode === "quorum" && myId !== undefined && problems.length === 0) {
    const known = ensemble.members.map((member) => member.id).join(", ");
    reading.expect(
      self !== undefined,
      ["dataDir"],
      `${values.dataDir}/myid contains ${myId}, but there is no server.${myId}: the configured ids are ${known}`,
      ["myid"],
    );
  }
  const role = self?.role ?? "participant";
  if (reading.has("peerType") && role !== values.peerType)
    reading.warn(main.get("peerType"), `ignored: the server line sets this member's role to ${role}`);

  const minSessionTimeout = values.minSessionTimeout === -1 ? values.tickTime * 2 : values.minSessionTimeout;
  const maxSessionTimeout = values.maxSessionTimeout === -1 ? values.tickTime * 20 : values.maxSessionTimeout;
  reading.expect(
    minSessionTimeout <= maxSessionTimeout,
    ["minSessionTimeout", "maxSessionTimeout", "tickTime"],
    `the minimum session timeout (${minSessionTimeout} ms) exceeds the maximum (${maxSessionTimeout} ms)`,
  );
  // A standalone member with a single server line may define its client port in that line too.
  const clientAddress = readClientAddress(reading, self ?? ensemble.members.find((member) => member.id === myId));
  if (values.autopurgeSnapRetainCount < 3)
    reading.warn(main.get("autopurge.snapRetainCount"), "raised to the minimum of 3");
  checkSecurity(reading, mode === "quorum");
  const authSchemes = readAuthSchemes(reading, main);
  reading.throwIfInvalid();
  const config: MemberConfig = {
    ...values,
    mode,
    myId,
    configFile: origin,
    ensemble,
    nextEnsemble,
    self,
    role,
    clientAddress,
    secureClientAddress:
      values.secureClientPort === 0
        ? undefined
        : { host: bindHost(values.secureClientPortAddress), port: values.secureClientPort },
    adminAddress: readAdminAddress(reading),
    authSchemes,
    dataLogDir: values.dataLogDir ?? values.dataDir,
    minSessionTimeout,
    maxSessionTimeout,
    autopurgeSnapRetainCount: Math.max(3, values.autopurgeSnapRetainCount),
  };
  return { config, warnings: reading.warnings.map((warning) => warning.message), notes: reading.warnings };
}

type Reading = ConfigReading<typeof memberKeys>;

function describeUnknownKey(key: string): string {
  const plain = key.replace(/^zookeeper\./, "");
  const hint = plain !== key && Object.hasOwn(memberKeys, plain) ? `; use ${plain}` : "";
  return `Apache ZooKeeper would set the system property zookeeper.${key}, but it is ignored here${hint}`;
}

function checkDynamic(reading: Reading, main: Properties, dynamic: Properties): void {
  for (const property of main.values()) {
    if (isEnsembleKey(property.key))
      reading.addProblem(property, "must be moved to the file named by dynamicConfigFile");
  }
  for (const property of dynamic.values()) {
    if (property.key === "version")
      reading.addProblem(property, "not allowed here: the version is taken from the suffix of the file name");
    else if (!isEnsembleKey(property.key))
      reading.addProblem(property, "only server, group and weight lines are allowed in this file");
  }
}

function readNext(reading: Reading, lines: Properties | undefined, current: Ensemble): Ensemble | undefined {
  if (lines === undefined) return undefined;
  const { ensemble, problems } = readEnsemble(lines);
  for (const { property, message } of problems) reading.addProblem(property, message);
  return ensemble.version > current.version ? ensemble : undefined;
}

/** A member that a reconfig has removed, or not yet added, follows without a vote. Apache's refuses to start. */
function readNonMember(reading: Reading, id: number, next: Ensemble | undefined): Member | undefined {
  const { reconfigEnabled, odradekNonMemberAddress: line } = reading.values;
  if (!reconfigEnabled) return undefined;
  const member = line === undefined ? next?.members.find((one) => one.id === id) : parseMember(id, line);
  if (typeof member !== "string") return member && { ...member, role: "participant" };
  reading.expect(false, [NON_MEMBER_KEY], member);
  return undefined;
}

function readMyId(reading: Reading, files: MemberFiles, mode: MemberConfig["mode"]): number | undefined {
  const place = `${reading.values.dataDir}/myid`;
  const text = files.myId === undefined ? undefined : textLines(files.myId)[0]?.trim();
  if (text === undefined) {
    reading.expect(
      mode === "standalone",
      ["dataDir"],
      `${place} is missing: it must contain this member's id, the N of its server.N line`,
      ["myid"],
    );
    return undefined;
  }
  const valid = /^\+?0*[0-9]{1,15}$/.test(text);
  reading.expect(
    valid,
    ["dataDir"],
    `${place} contains ${JSON.stringify(text)}, expected this member's id, the N of its server.N line`,
    ["myid"],
  );
  const myId = valid ? Number(text) : undefined;
  const extended = reading.values.extendedTypesEnabled;
  reading.expect(
    !extended || myId === undefined || myId <= 254,
    ["extendedTypesEnabled"],
    `requires a server id of at most 254, but ${place} contains ${myId}`,
    ["myid"],
  );
  return myId;
}

function checkEnsemble(reading: Reading, ensemble: Ensemble, mode: MemberConfig["mode"]): void {
  const { values } = reading;
  const voting = voters(ensemble).length;
  const observers = ensemble.members.length - voting;
  reading.expect(
    voting > 0 || values.standaloneEnabled,
    ["standaloneEnabled"],
    "requires at least one server line for a participant",
  );
  const observersWithoutEnsemble = mode === "standalone" && observers > 0;
  reading.expect(
    !observersWithoutEnsemble,
    [],
    `observers require an ensemble, but ${voting === 0 ? "there is no participant" : "a single participant runs standalone"}`,
  );
  if (mode === "standalone") {
    if (voting === 1)
      reading.warn(undefined, "only one server line: this member runs in standalone mode (see standaloneEnabled)");
    return;
  }
  reading.expect(values.initLimit > 0, ["initLimit"], "must be set for an ensemble, for example to 10");
  reading.expect(values.syncLimit > 0, ["syncLimit"], "must be set for an ensemble, for example to 5");
  if (voting <= 2)
    reading.warn(
      undefined,
      `${voting} voting ${voting === 1 ? "member" : "members"} cannot tolerate a failure: at least 3 are needed`,
      ["voter-count"],
    );
  else if (voting % 2 === 0)
    reading.warn(undefined, `${voting} voting members tolerate no more failures than ${voting - 1}`, ["voter-count"]);
}

function bindHost(address: string | undefined): string {
  return address?.replace(/^\[(.*)\]$/, "$1") ?? "0.0.0.0";
}

/**
 * Apache's default would open an unauthenticated port on every member, so the config must ask for it. It shows session
 * ids, so a member with TLS or logins keeps it on loopback unless the config names an address.
 */
function readAdminAddress(reading: Reading): Address | undefined {
  const { adminEnableServer, adminServerAddress, adminServerPort } = reading.values;
  const isEnabled = reading.has("admin.enableServer") ? adminEnableServer : reading.has("admin.serverPort");
  if (!isEnabled) return undefined;
  const { secureClientPort, clientPortUnification } = reading.values;
  const isSecure = secureClientPort > 0 || clientPortUnification || reading.has("java.security.auth.login.config");
  const staysLocal = isSecure && !reading.has("admin.serverAddress");
  return { host: staysLocal ? "127.0.0.1" : bindHost(adminServerAddress), port: adminServerPort };
}

function readClientAddress(reading: Reading, self: Member | undefined): Address | undefined {
  const { clientPort, clientPortAddress } = reading.values;
  reading.expect(
    clientPort > 0 || clientPortAddress === undefined,
    ["clientPortAddress"],
    "requires clientPort to be set",
  );
  const own = clientPort === 0 ? undefined : { host: bindHost(clientPortAddress), port: clientPort };
  const named = self?.clientAddress;
  if (own === undefined || named === undefined) return named ?? own;
  const same = own.port === named.port && (isWildcardAddress(own.host) || own.host === named.host);
  reading.expect(
    same,
    ["clientPort", "clientPortAddress"],
    `conflicts with the client address ${formatAddress(named)} in this member's server line`,
  );
  return named;
}
