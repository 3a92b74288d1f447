import { ErrorCode } from "../../zookeeper/protocol/errors.ts";
import { Perms } from "../../zookeeper/protocol/op-codes.ts";
import type { AclEntry, Stat } from "../../zookeeper/protocol/records.ts";

/** The texts of ZooKeeper 3.5.9's command line. Sources: KeeperException.java and cli/. */

const CODE_NAMES: Readonly<Partial<Record<ErrorCode, string>>> = {
  [ErrorCode.notEmpty]: "Directory not empty",
  [ErrorCode.sessionExpired]: "Session expired",
  [ErrorCode.sessionMoved]: "Session moved",
  [ErrorCode.noWatcher]: "No such watcher",
  [ErrorCode.reconfigDisabled]: "Reconfig is disabled",
  [ErrorCode.ephemeralOnLocalSession]: "Ephemeral node on local session",
  [ErrorCode.sessionClosedRequireSaslAuth]: "Session closed because client failed to authenticate",
};

const PREFIXES: Readonly<Partial<Record<ErrorCode, string>>> = {
  [ErrorCode.noNode]: "Node does not exist: ",
  [ErrorCode.noChildrenForEphemerals]: "Ephemerals cannot have children: ",
  [ErrorCode.nodeExists]: "Node already exists: ",
  [ErrorCode.notEmpty]: "Node not empty: ",
  [ErrorCode.notReadOnly]: "Not a read-only call: ",
  [ErrorCode.invalidACL]: "Acl is not valid : ",
  [ErrorCode.noAuth]: "Authentication is not valid : ",
  [ErrorCode.badArguments]: "Arguments are not valid : ",
  [ErrorCode.badVersion]: "version No is not valid : ",
  [ErrorCode.reconfigInProgress]: "Another reconfiguration is in progress: try again when it has finished",
  [ErrorCode.newConfigNoQuorum]: "No quorum of new config is connected to the leader: start the new members first",
};

export function codeName(code: ErrorCode): string {
  const key = Object.entries(ErrorCode).find(([, value]) => value === code)?.[0] ?? `unknown error ${code}`;
  return CODE_NAMES[code] ?? key.charAt(0).toUpperCase() + key.slice(1);
}

export function keeperMessage(code: ErrorCode, path: string): string {
  return `KeeperErrorCode = ${codeName(code)}${path === "" ? "" : ` for ${path}`}`;
}

export function errorMessage(code: ErrorCode, path: string): string {
  const prefix = PREFIXES[code];
  return prefix === undefined ? keeperMessage(code, path) : prefix + path;
}

export function statLines(stat: Stat): string[] {
  const hex = (value: number | bigint): string => `0x${BigInt.asUintN(64, BigInt(value)).toString(16)}`;
  return [
    `cZxid = ${hex(stat.czxid)}`,
    `ctime = ${javaDate(stat.ctime)}`,
    `mZxid = ${hex(stat.mzxid)}`,
    `mtime = ${javaDate(stat.mtime)}`,
    `pZxid = ${hex(stat.pzxid)}`,
    `cversion = ${stat.cversion}`,
    `dataVersion = ${stat.version}`,
    `aclVersion = ${stat.aversion}`,
    `ephemeralOwner = ${hex(stat.ephemeralOwner)}`,
    `dataLength = ${stat.dataLength}`,
    `numChildren = ${stat.numChildren}`,
  ];
}

/** As java.util.Date prints itself: `Thu Jan 01 08:00:00 CST 1970`. The default zone is the machine's. */
export function javaDate(ms: number, timeZone?: string): string {
  const parts = (locale: string, options: Intl.DateTimeFormatOptions): Record<string, string> =>
    Object.fromEntries(
      new Intl.DateTimeFormat(locale, { ...options, timeZone })
        .formatToParts(ms)
        .map(({ type, value }) => [type, value]),
    );
  const { weekday, month, day, hour, minute, second, year, timeZoneName } = parts("en-US", {
    weekday: "short",
    month: "short",
    day: "2-digit",
    hour: "2-digit",
    minute: "2-digit",
    second: "2-digit",
    year: "numeric",
    hourCycle: "h23",
    timeZoneName: "long",
  });
  // A locale abbreviates only the zones of its own region; elsewhere Java's name is usually the initials.
  const zone =
    ["en-US", "en-GB"]
      .map((locale) => parts(locale, { timeZoneName: "short" })["timeZoneName"] ?? "")
      .find((name) => /^[A-Z]+$/.test(name)) ?? timeZoneName?.replaceAll(/[a-z ]/g, "");
  return `${weekday} ${month} ${day} ${hour}:${minute}:${second} ${zone} ${year}`;
}

const PERMISSIONS: ReadonlyMap<string, number> = new Map([
  ["c", Perms.create],
  ["d", Perms.delete],
  ["r", Perms.read],
  ["w", Perms.write],
  ["a", Perms.admin],
]);

export function aclLines({ id, perms }: AclEntry): string[] {
  // Jute's CSV form of a string.
  const quoted = (text: string | null): string =>
    text === null ? "" : `'${text.replaceAll(/[\0\n\r,}%]/g, (char) => encodeURIComponent(char))}`;
  const letters = [...PERMISSIONS].flatMap(([letter, bit]) => ((perms & bit) === 0 ? [] : [letter]));
  return [`${quoted(id.scheme)},${quoted(id.id)}`, `: ${letters.join("")}`];
}

/** Parses `scheme:id:permissions,…`. As in Apache's shell, invalid parts are reported and left out. */
export function parseAcl(text: string, warn: (line: string) => void): AclEntry[] {
  return text
    .replace(/,+$/, "")
    .split(",")
    .flatMap((entry) => {
      const [, scheme, id = "", letters = ""] = /^([^:]*):(.*):([^:]*)$/s.exec(entry) ?? [];
      if (scheme === undefined) {
        warn(`${entry} does not have the form scheme:id:perm`);
        return [];
      }
      let perms = 0;
      for (const letter of letters) {
        if (!PERMISSIONS.has(letter)) warn(`Unknown perm type: ${letter}`);
        perms |= PERMISSIONS.get(letter) ?? 0;
      }
      return [{ perms, id: { scheme, id } }];
    });
}
