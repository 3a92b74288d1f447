import { isIP } from "node:net";
import { posix } from "node:path";
import { z } from "zod";
import { THROTTLE_MIN } from "../../../admin/rebalance/reach.ts";
import { isProviderUrl } from "../../../kafka/security/sasl/identity-provider.ts";
import { parseAddress } from "../../../lib/network/address.ts";
import { parseDuration } from "../../../lib/text/duration.ts";
import { parseRate } from "../../../lib/text/size.ts";
import { METADATA_VERSIONS } from "../kraft/versions.ts";
import { BROKERS_MAX } from "./brokers.ts";
import { ENGINES } from "./spec.ts";

/** The shape of cluster.yaml. Every scalar arrives as the text that was written, and an empty value as undefined. */

export const HOSTS_MAX = 100;
/** ZooKeeper keeps a member's id in the top byte of its session ids, and reserves 255. */
export const ID_MAX = 254;

function text(expected: string, test: (value: string) => boolean): z.ZodString {
  const error = `expected ${expected}`;
  return z.string({ error }).refine(test, { error });
}

function matching(expected: string, pattern: RegExp): z.ZodString {
  return text(expected, (value) => pattern.test(value));
}

function integer(name: string, max: number, min = 1): z.ZodType<number, string> {
  const isInRange = (value: number): boolean => value >= min && value <= max;
  const test = (value: string): boolean => /^(?:0|-?[1-9]\d*)$/.test(value) && isInRange(Number(value));
  return text(`${name} from ${min} to ${max}`, test).transform(Number);
}

/** The schemas of the values that have keys of their own. */
const SECTIONS = new WeakSet<object>();

/** Takes `ssh.user: me` for `ssh: {user: me}`. */
function section<Shape extends z.ZodRawShape>(shape: Shape): z.ZodType<z.output<z.ZodObject<Shape, z.core.$strict>>> {
  const keys = Object.keys(shape);
  const inner = Object.entries(shape).flatMap(([key, schema]) =>
    SECTIONS.has(schema instanceof z.ZodOptional ? schema.unwrap() : schema) ? key : [],
  );
  const object = z.strictObject(shape, {
    error: (issue) =>
      issue.code === "unrecognized_keys" ? keys.join(", ") : `expected indented lines with the keys ${keys.join(", ")}`,
  });
  const schema = z.preprocess((value, context) => nestDottedKeys(value, inner, context), object);
  SECTIONS.add(schema);
  return schema;
}

function nestDottedKeys(value: unknown, sections: readonly string[], context: z.RefinementCtx): unknown {
  if (!isMapping(value)) return value;
  const entries = new Map(Object.entries(value));
  for (const [key, item] of Object.entries(value)) {
    const name = sections.find((one) => key.startsWith(`${one}.`));
    const others = entries.get(name ?? "") ?? {};
    if (name === undefined || !isMapping(others)) continue;
    const rest = key.slice(name.length + 1);
    if (Object.hasOwn(others, rest))
      context.addIssue({
        code: "custom",
        path: [key],
        message: `this key is also set under ${name}: keep one of the two`,
      });
    entries.delete(key);
    entries.set(name, { ...others, [rest]: item });
  }
  return Object.fromEntries(entries);
}

function isMapping(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** A single item needs no list, nor do several if they have a separator. */
function listOf<Item>(item: z.ZodType<Item>, separator?: RegExp): z.ZodType<Item[]> {
  const split = (value: unknown): unknown => (typeof value === "string" && separator ? value.split(separator) : value);
  return z.preprocess((value) => [value].flat().flatMap(split), z.array(item));
}

const HOST_NAME = /^(?![\d.]+$)\w[\w-]{0,62}(?:\.\w[\w-]{0,62}){0,10}\.?$/;

export function isHost(value: string): boolean {
  return HOST_NAME.test(value) || (isIP(value) !== 0 && !/^0\.0\.0\.0$|^::$|%/.test(value));
}

export function isSshUser(value: string): boolean {
  return /^\w[\w.@-]{0,63}$/.test(value);
}

function isHostAndPort(value: string): boolean {
  const address = value.startsWith(":") ? undefined : parseAddress(value);
  return address !== undefined && isHost(address.host) && address.port !== 0;
}

export const A_HOST = "a host name or an IP address, without a user or a port";

const host = text(A_HOST, isHost);
const flag = z.stringbool({ truthy: ["true", "yes"], falsy: ["false", "no"], error: "expected true or false" });
const port = integer("a port", 65_535);
/** The services have no capabilities, so they can't bind a lower one. */
const servicePort = port.refine((value) => value >= 1024, { error: "expected a port from 1024 to 65535" });
const oneLine = (expected: string): z.ZodString => matching(expected, /^\P{Cc}+$/u);

/** The units hide these directories or make them read-only, or the system empties them. */
const UNFIT = /^\/(?:home|root|run|tmp|usr|etc|boot|proc|sys|dev|bin|sbin|lib|lib64)(?:\/|$)|^\/(?:opt|var|var\/lib)?$/;
/** An application's own directory, which the units make writable where it holds data. */
const UNDER_USR_LOCAL = /^\/usr\/local\/(?!(?:s?bin|etc|games|include|lib\w*|man|share|src)$)[^/]/;

export function isFitPath(path: string): boolean {
  return UNDER_USR_LOCAL.test(path) || !UNFIT.test(path);
}

const serverPath = matching(
  "an absolute path of letters, digits and . _ - + @, at most 200 characters long",
  /^(?=.{1,200}$)\/[\w./+@-]*$/,
)
  .transform((path) => posix.resolve(path))
  .refine(isFitPath, {
    error: "the services can't keep files there: choose a directory of their own, such as /opt/kafka or /data/kafka",
  });

const settingValue = z.union([z.string(), z.undefined().transform(() => ""), z.array(z.string())], {
  error: "expected a value or a list: write the whole name on one line, as in log.retention.hours: 72",
});

function names<Value>(name: z.ZodString, example: string, value: z.ZodType<Value>): z.ZodType<Record<string, Value>> {
  const schema = z.record(name, value, { error: `expected indented lines such as ${example}` });
  SECTIONS.add(schema);
  return schema;
}

const settings = names(z.string().regex(/^[a-zA-Z\d][\w.-]*$/), "log.retention.hours: 72", settingValue);
const zookeeperSettings = names(z.string().regex(/^[a-zA-Z\d][\w.-]*$/), "tickTime: 2000", settingValue);
const variables = names(z.string().regex(/^[a-zA-Z]\w*$/), "KAFKA_HEAP_OPTS: -Xmx4g", oneLine("one line of text"));

const localFile = oneLine("the path of a file, not its content");

const certificate = section({
  file: localFile.optional(),
  key: localFile.optional(),
  chain: localFile.optional(),
  authority: localFile.optional(),
  passwordFile: localFile.optional(),
});

/** A config provider would expand ${, and a comma would begin another value. */
const claim = (expected: string): z.ZodString => matching(expected, /^(?!.*\$\{)[^\p{C}\s,]{1,1000}$/u);

const listener = section({
  port: servicePort,
  login: z.enum(["scram", "certificate", "oauth"], { error: "expected scram, certificate or oauth" }).optional(),
  certificate: certificate.optional(),
  clientAuthority: localFile.optional(),
  oauth: section({
    // Whoever can change the keys on their way can be any user.
    keys: claim("the URL of the provider's keys (JWKS)").refine((url) => isProviderUrl(url) && !/^http:/i.test(url), {
      error: "expected an https:// URL without a user name, or a file:/ URL on the servers",
    }),
    issuer: claim("the issuer that the tokens name"),
    audience: claim("one audience that the tokens name"),
    userClaim: claim("the name of a claim").optional(),
  }).optional(),
});

const hostListener = section({
  advertised: text("a host, with or without a port, such as kafka1.example.com:19095", isHostAndPort).optional(),
  certificate: certificate.optional(),
});

const hostEntry = z.preprocess(
  (value) => (typeof value === "string" ? { address: value } : value),
  section({
    id: integer("a whole number", ID_MAX, 0).optional(),
    address: host,
    ssh: text("a host name, an IP address or a Host of your ssh configuration", isHost).optional(),
    rack: oneLine("a name").optional(),
    brokers: integer("a number of brokers", BROKERS_MAX, 0).optional(),
    zookeeper: flag.optional(),
    controller: flag.optional(),
    certificate: certificate.optional(),
    listeners: names(z.string(), "outside: { advertised: kafka1.example.com }", hostListener).optional(),
    settings: settings.optional(),
    zookeeperSettings: zookeeperSettings.optional(),
  }),
);

const duration = text("a duration such as 12h or 30d", (value) => (parseDuration(value) ?? 0) > 0);

const backup = section({
  host: oneLine("the id or the address of one of the hosts"),
  directory: serverPath,
  schedule: matching(
    'a time in the syntax of systemd, such as hourly or "*:0/15"',
    /^[\w*][\w*:,./~+ -]{0,199}$/,
  ).optional(),
  keep: duration.optional(),
  maxAge: duration.optional(),
  wholeTransactions: flag.optional(),
  // rclone also takes options and keys before the colon, which every user of the server could then read.
  remote: matching(
    "the name of a remote in rcloneConfig and a path, such as offsite:kafka",
    /^\w[\w .+@-]{0,99}:[^\p{C}\p{Zl}\p{Zp}]{0,500}$/u,
  ).optional(),
  rcloneConfig: oneLine("the path of rclone's config file").optional(),
});

const addresses = (example: string): z.ZodType<string> =>
  listOf(matching(`addresses such as ${example}`, /^[\w[][\w.:/[\]-]{0,499}$/), /\s*,\s*/).transform((list) =>
    list.join(","),
  );

const standby = section({
  host: oneLine("the id or the address of one of the hosts"),
  directory: serverPath,
  from: oneLine("the path of the source's cluster file").optional(),
  fromBootstrap: addresses("a1:9092,a2:9092").optional(),
  fromZookeeper: addresses("a1:2181,a2:2181/kafka").optional(),
  fromCommandConfig: oneLine("the path of a file with client properties").optional(),
  fromProfile: oneLine("the name of a profile").optional(),
  interval: duration.optional(),
  keep: duration.optional(),
  maxLag: duration.optional(),
  throttle: text(
    "bytes per second, at least 1K, such as 50M",
    (value) => (parseRate(value) ?? 0) >= THROTTLE_MIN,
  ).optional(),
});

const A_LIST_OF_HOSTS = `expected a list of 1 to ${HOSTS_MAX} servers, each on a line such as "- address: 10.0.0.1"`;

export const clusterFileSchema = section({
  hosts: z.array(hostEntry, { error: A_LIST_OF_HOSTS }).min(1, A_LIST_OF_HOSTS).max(HOSTS_MAX, A_LIST_OF_HOSTS),
  ssh: section({
    user: text("a user name", isSshUser).optional(),
    key: oneLine("the path of a private key file, not the key itself").optional(),
    port: port.optional(),
    options: listOf(
      matching("an option of ssh_config, such as ProxyJump=bastion", /^[a-z]\w*[= ]\P{Cc}+$/iu),
    ).optional(),
  }).optional(),
  replicas: integer("a number of replicas", HOSTS_MAX).optional(),
  security: flag.optional(),
  certificate: certificate.optional(),
  listeners: names(z.string(), "outside: { port: 9095 }", listener).optional(),
  registry: flag.optional(),
  backup: backup.optional(),
  standby: standby.optional(),
  engine: z.enum(ENGINES, { error: `expected ${ENGINES.join(" or ")}` }).optional(),
  tarball: oneLine("the path of a .tgz file").optional(),
  kraft: flag.optional(),
  metadataVersion: z.enum(METADATA_VERSIONS, { error: `expected one of ${METADATA_VERSIONS.join(", ")}` }).optional(),
  user: matching("a user name of lower-case letters, digits, _ and -", /^[a-z_][a-z\d_-]{0,31}$/).optional(),
  paths: section({
    install: serverPath.optional(),
    logDirs: listOf(serverPath, /\s*,\s*/)
      .refine((list) => list.length > 0, { error: "expected at least one directory" })
      .optional(),
    zookeeperData: serverPath.optional(),
    zookeeperLog: serverPath.optional(),
    controllerData: serverPath.optional(),
    chroot: matching("a znode such as /kafka", /^\/$|^(?:\/\w[\w.-]*)+$/).optional(),
  }).optional(),
  ports: section({
    kafka: servicePort.optional(),
    secure: servicePort.optional(),
    internal: servicePort.optional(),
    zookeeper: servicePort.optional(),
    quorum: servicePort.optional(),
    election: servicePort.optional(),
    controller: servicePort.optional(),
    metrics: servicePort.optional(),
    zookeeperMetrics: servicePort.optional(),
    registry: servicePort.optional(),
  }).optional(),
  settings: settings.optional(),
  zookeeperSettings: zookeeperSettings.optional(),
  zookeeperIdOffset: integer("a whole number", ID_MAX, -ID_MAX).optional(),
  unset: listOf(matching("the name of a setting or a variable", /^\w[\w.-]*$/), /\s*,\s*/).optional(),
  environment: section({
    kafka: variables.optional(),
    zookeeper: variables.optional(),
    controller: variables.optional(),
  }).optional(),
});

export type ClusterFile = z.output<typeof clusterFileSchema>;
