/**
 * How every command of odradek fails. src/cli/odradek/failures.test.ts checks that no command is left out, and runs the
 * simulated cases. test/system/command-failures.test.ts runs the others, in the order of this table.
 * The condition `stranger` is another cluster on the ports of a stopped one, and test/system/stranger.test.ts runs it.
 *
 * Each cluster has the topic `t` with a record, the group `g`, and the transactional ID `x`. Nothing is named `none`.
 */

export const CONDITIONS = ["missing", "unreachable", "denied", "full", "stranger"] as const;
export type Condition = (typeof CONDITIONS)[number];

export interface Case {
  /**
   * In this process on simulated brokers, or as a process: with no server in reach, beside a real cluster, or in the
   * directory of a stopped one.
   */
  readonly place: "simulated" | "alone" | "cluster" | "stopped";
  readonly args: string;
  /** What has failed, where, and what to do. */
  readonly message: RegExp;
  readonly code: number;
}

/** A string says why the condition does not apply. */
type Cell = Case | readonly Case[] | string;
type Row = Readonly<Record<Condition, Cell>>;

const at =
  (place: Case["place"]) =>
  (args: string, message: RegExp, code = 1): Case => ({ place, args, message, code });
const [simulated, alone, cluster, stopped] = [at("simulated"), at("alone"), at("cluster"), at("stopped")];

const NO_TOPIC = /\bnone\b.*(does not exist|no such topic|UNKNOWN_TOPIC_OR_PARTITION).*odradek topics/s;
const NO_GROUP = /group none .*odradek groups list/s;
const NO_TRANSACTION = /transactional ID none .*odradek transactions list/s;
const NO_BROKER = /no broker reachable at kafka1:9\b.*Check the address/s;
const TOPIC_DENIED = /\b(t|new)\b.*TOPIC_AUTHORIZATION_FAILED.*odradek acls add --topic/s;
const GROUP_DENIED = /group g\b.*GROUP_AUTHORIZATION_FAILED.*odradek acls add --group/s;
const CLUSTER_DENIED = /CLUSTER_AUTHORIZATION_FAILED.*odradek acls add --cluster/s;
const TRANSACTION_DENIED = /ID x\b.*TRANSACTIONAL_ID_AUTHORIZATION_FAILED.*odradek acls add --transactional-id/s;
const FILE_DENIED = /locked.*check its owner and mode/;
const NO_CLUSTER = /none.*odradek up/s;
export const OUTPUT_FULL = /the standard output is incomplete.*ENOSPC.*free some space/;
const NO_BACKUP = /\/none is not a backup.*Check the path/;
const NO_PROFILE = /profile absent does not exist: odradek profile list/;
const NO_SUBJECT = /Subject 'none' not found/;
const TOPIC_HIDDEN = /not authorized to describe topic (t|new): this user needs an ACL/;
export const OTHER_CLUSTER =
  /another cluster responds at localhost:\d+: its id is \S+, but the cluster in \S+ has the id/;
const REFUSED = new RegExp(`odradek-data is stopped: start it with odradek up.*${OTHER_CLUSTER.source}`, "s");
const SSH_REFUSED = /127\.0\.0\.2.*Connection\s+refused/s;

const NAMES_NOTHING = "It names no object.";
const CREATES = "It creates the object that it names.";
const FILTERS = "Its names are filters, and an empty list is a result.";
const HIDDEN = "Brokers leave out what a user may not see, without an error.";
const LOCAL = "It contacts no cluster.";
const SERVES = "A server keeps serving when it cannot print.";
const NEEDS_SERVERS = "It succeeds only on servers with SSH and systemd. It prints as init does.";

const CONSUMERS = [
  "t --from-beginning --max 1 --isolation read_uncommitted",
  "t --from-beginning --max 1 --share-group q",
];

/** A client of the brokers. `args` would succeed, and make it print something. */
function client(args: string, denied: RegExp | string, missing: Cell): Row {
  return {
    missing,
    unreachable: simulated(args, NO_BROKER),
    denied: typeof denied === "string" ? denied : simulated(args, denied),
    full: cluster(args, OUTPUT_FULL),
    stranger: stopped(args, REFUSED),
  };
}

function schemas(args: string, missing: Cell): Row {
  return {
    missing,
    unreachable: alone(
      `${args} --registry http://127.0.0.1:9 --timeout 200ms`,
      /registry at http:\/\/127.0.0.1:9.*Check the URL/,
    ),
    denied: cluster(args, /registry at .* needs a valid login.*ODRADEK_REGISTRY_LOGIN/),
    full: cluster(args, OUTPUT_FULL),
    stranger: stopped(args, /no schema registry is known/, 2),
  };
}

function fault(args: string, missing: Cell = alone(`${args} --dir none`, NO_CLUSTER)): Row {
  return {
    missing,
    unreachable: alone(
      `${args} --console http://127.0.0.1:9`,
      /console at http:\/\/127.0.0.1:9 did not respond.*is the cluster up/,
    ),
    denied: cluster(`${args} --token-file PASSWORD`, /the console needs its token: use --token-file/),
    full: cluster(args, OUTPUT_FULL),
    stranger: stopped(args, /no cluster is running in \S+odradek-data/),
  };
}

const NODE_FAULT = fault("1", cluster("9", /there is no node 9: the cluster has 1/, 2));

function overSsh(args: string): Row {
  return {
    missing: alone(`${args} --file none.yaml`, /none.yaml does not exist: write one with odradek init/),
    unreachable: alone(args, /127\.0\.0\.2.*Connection\s+refused.*(Check that the server is up|Bring it back)/s),
    denied: alone(args, /127\.0\.0\.2.*Permission\s+denied/s),
    full: NEEDS_SERVERS,
    stranger: "It needs servers with SSH and systemd. test/servers/deploy-stranger.test.ts runs it.",
  };
}

function profile(args: string, missing: Cell): Row {
  return {
    missing,
    unreachable: LOCAL,
    denied: alone(args, FILE_DENIED),
    full: alone(args, OUTPUT_FULL),
    stranger: LOCAL,
  };
}

function standby(args: string): Row {
  return {
    missing: alone(`${args} --dir none`, NO_CLUSTER),
    unreachable: alone(
      `${args} --bootstrap 127.0.0.1:9 --zookeeper 127.0.0.1:9 --timeout 200ms`,
      /127.0.0.1:9.*Check the address/s,
    ),
    denied: alone(`${args} --dir locked`, FILE_DENIED),
    full: "It needs a second cluster. It prints as backup does.",
    stranger: stopped(args, OTHER_CLUSTER),
  };
}

function inspects(): Row {
  return {
    missing: alone("--dir none", NO_CLUSTER),
    unreachable: alone(
      "--bootstrap 127.0.0.1:9 --timeout 200ms",
      /127.0.0.1:9: connection refused.*(odradek doctor|Check the address)/s,
    ),
    denied: alone("--dir locked", FILE_DENIED),
    full: cluster("", OUTPUT_FULL),
    stranger: [stopped("", REFUSED), stopped("--dir odradek-data/node-1", /another cluster responds at localhost/)],
  };
}

export const FAILURES: Readonly<Record<string, Row>> = {
  "topics list": client("", HIDDEN, NAMES_NOTHING),
  "topics create": client("new", TOPIC_DENIED, CREATES),
  "topics describe": client("t", TOPIC_HIDDEN, simulated("none", NO_TOPIC)),
  "topics alter": client("t --set retention.ms=-1", TOPIC_HIDDEN, simulated("none --partitions 3", NO_TOPIC)),
  "topics trim": client("t --before-offset 0 --partition 0", TOPIC_DENIED, [
    simulated("none --all", NO_TOPIC),
    simulated("t --all --partition 9", /9.*odradek topics describe/s),
  ]),
  "topics delete": {
    ...client("new", TOPIC_HIDDEN, simulated("none", NO_TOPIC)),
    stranger: [stopped("t", REFUSED), stopped("t --dir odradek-data/node-1", /another cluster.*but the broker of/)],
  },
  produce: {
    ...client("t", TOPIC_DENIED, simulated("none", NO_TOPIC)),
    full: "It prints nothing to the standard output.",
  },
  consume: {
    missing: ["none", "none --share-group q", "none --share-group q --from-beginning"].map((args) =>
      simulated(args, NO_TOPIC),
    ),
    unreachable: CONSUMERS.map((args) => simulated(args, NO_BROKER)),
    denied: CONSUMERS.map((args) => simulated(args, TOPIC_DENIED)),
    full: CONSUMERS.map((args) => cluster(args, OUTPUT_FULL)),
    stranger: [...CONSUMERS, "t --group g --from-beginning --max 1"].map((args) => stopped(args, REFUSED)),
  },

  "groups list": client("", HIDDEN, NAMES_NOTHING),
  "groups describe": client("g", GROUP_DENIED, simulated("none", NO_GROUP)),
  "groups config": client("g", GROUP_DENIED, "A group has configs before it exists."),
  "groups retry": {
    ...client("g", GROUP_DENIED, simulated("none", NO_GROUP)),
    full: "It needs a queue with a dead-letter topic. It prints as groups config does.",
  },
  "groups reset": client("g --topic t --to-earliest --execute", GROUP_DENIED, [
    simulated("none --all-topics --to-earliest --execute", NO_GROUP),
    simulated("g --topic none --to-earliest", NO_TOPIC),
    simulated("g --topic t:9 --to-earliest", /t-9.*odradek topics describe/s),
  ]),
  "groups restore-offsets": client(
    "--dry-run",
    /__consumer_offsets does not exist, or this user needs an ACL/,
    simulated("--group none", /no old offsets of none.*--dry-run/s, 2),
  ),
  "groups delete": client("g", GROUP_DENIED, [
    simulated("none", NO_GROUP),
    simulated("none --offsets --topic t", NO_GROUP),
    simulated("g --offsets --topic none", NO_TOPIC),
  ]),

  "transactions list": client("", HIDDEN, NAMES_NOTHING),
  "transactions describe": client("x", TRANSACTION_DENIED, [
    simulated("none", NO_TRANSACTION),
    simulated("--topic none", NO_TOPIC),
  ]),
  "transactions find-hanging": client("--topic t --json", TOPIC_DENIED, [
    simulated("--topic none", NO_TOPIC),
    simulated("--topic t --partition 9", /9.*odradek topics describe/s),
  ]),
  "transactions abort": client("x --yes", TRANSACTION_DENIED, simulated("none --yes", NO_TRANSACTION)),
  "transactions decide": client(
    "--topic t --partition 0 --json",
    TOPIC_DENIED,
    simulated("--topic none --partition 0", NO_TOPIC),
  ),

  "users create": client(
    "alice --password-file PASSWORD",
    CLUSTER_DENIED,
    simulated("alice --password-file /none", /--password-file: \/none does not exist/, 2),
  ),
  "users list": client("", CLUSTER_DENIED, NAMES_NOTHING),
  "users set-password": client(
    "alice --password-file PASSWORD",
    CLUSTER_DENIED,
    simulated("none --password-file PASSWORD", /user none .*odradek users/s),
  ),
  "users delete": client("alice", CLUSTER_DENIED, simulated("none", /user none .*odradek users/s)),
  "acls add": client("--principal bob --producer --topic t", CLUSTER_DENIED, CREATES),
  "acls list": client("", CLUSTER_DENIED, FILTERS),
  "acls remove": client(
    "--principal bob --topic t --yes",
    CLUSTER_DENIED,
    simulated("--topic none --yes", /no ACL.*odradek acls list/s),
  ),
  apply: client("DECLARED --yes", TOPIC_DENIED, simulated("/none.yaml", /none\.yaml can't be read.*odradek export/)),
  export: client("", CLUSTER_DENIED, NAMES_NOTHING),
  "quotas set": client("--user bob producer_byte_rate=1M", CLUSTER_DENIED, CREATES),
  "quotas list": client("", CLUSTER_DENIED, FILTERS),
  "quotas remove": client(
    "--user bob",
    CLUSTER_DENIED,
    simulated("--user none", /no such quota.*odradek quotas list/s),
  ),

  verify: client("t", TOPIC_DENIED, simulated("none", NO_TOPIC)),
  // A dead broker is unknown once it has been drained, so the job is done.
  rebalance: client("--execute", CLUSTER_DENIED, simulated("--drain 9", /Broker 9 is not running.*brokers are 1/, 0)),
  backup: client("BACKUP", /may not describe.*Back up as a super user/, [
    simulated("/other --topic none", NO_TOPIC),
    simulated("/none --check", NO_BACKUP),
  ]),
  restore: client("BACKUP --metadata-only", /may not describe topic t. Restore as a super user/, [
    simulated("/none", NO_BACKUP),
    simulated("BACKUP --topic none", /--topic none: \S+backup has no such topic/),
  ]),
  "standby follow": standby("sb --from-bootstrap 127.0.0.1:9"),
  "standby status": standby("sb"),
  "standby take-over": standby("sb"),
  "standby rescue": {
    ...standby("sb"),
    missing: alone("none", /none has no cut of a standby. Name the follower's directory/),
    unreachable: "It needs a follower's directory, and then reaches the source as standby follow does.",
    denied: alone("locked", FILE_DENIED),
    stranger: "It reaches only the source, whose addresses come from no directory.",
  },
  "standby reopen": {
    ...standby("sb"),
    missing: alone("none", /none has no cut of a standby. Name the follower's directory/),
    unreachable: "It needs a follower's directory, and then reaches the source as standby follow does.",
    denied: alone("locked", FILE_DENIED),
    stranger: "It reaches only the source, whose addresses come from no directory.",
  },
  "retention confirm": client(
    "t --yes --json",
    /topic t .*this user may not describe it/,
    simulated("none --yes", NO_TOPIC),
  ),
  "set-aside list": {
    missing: alone("--log-dir none", /--log-dir: none is not a directory/, 2),
    unreachable: LOCAL,
    denied: alone("--log-dir locked", FILE_DENIED),
    full: alone("--log-dir .", OUTPUT_FULL),
    stranger: LOCAL,
  },
  "set-aside restore": client("ENTRY --topic t", TOPIC_DENIED, simulated("ENTRY --topic none", NO_TOPIC)),
  "set-aside restore-offsets": {
    missing: simulated("--log-dir /files", /no log of __consumer_offsets is set aside in \/files.*other servers/s),
    unreachable: simulated("--log-dir /files", NO_BROKER),
    denied: "It commits as groups restore-offsets does, and names each group that was refused.",
    full: "It needs a deleted offsets topic. It prints as groups restore-offsets does.",
    stranger: stopped("--log-dir .", REFUSED),
  },
  "set-aside remove": {
    missing: alone("none --yes", /none.*odradek set-aside list/s, 2),
    unreachable: LOCAL,
    denied: alone("LOCKED_ENTRY --yes", FILE_DENIED),
    full: alone("ENTRY --yes", OUTPUT_FULL),
    stranger: LOCAL,
  },

  "schemas register": schemas(
    "s schema.avsc",
    alone("s none.avsc --registry http://127.0.0.1:9", /none.avsc does not exist/, 2),
  ),
  "schemas list": schemas("", NAMES_NOTHING),
  "schemas show": schemas("s", cluster("none", NO_SUBJECT)),
  "schemas check": schemas("s schema.avsc", "Any valid schema may be the first of a new subject."),
  "schemas compatibility": schemas("s", cluster("none", /none.*(not found|does not exist)/)),
  "schemas delete": schemas("s", cluster("none", NO_SUBJECT)),

  status: inspects(),
  doctor: inspects(),
  zk: {
    missing: cluster("get /none", /NoNode for \/none/),
    unreachable: alone("--zookeeper 127.0.0.1:9 ls /", /No session with ZooKeeper. 127.0.0.1:9: connection refused/),
    denied: cluster("get /closed", /(Authentication|NoAuth).*\/closed/),
    full: cluster("get /controller", OUTPUT_FULL),
    stranger: [
      stopped("ls /brokers/topics", /\[.*\bt\b.*\].*another cluster responds/s, 0),
      ...["create /new", "set /controller_epoch 9", "deleteall /brokers", "setAcl /brokers world:anyone:r"].map(
        (args) => stopped(args, /another cluster responds.*was not changed.*--zookeeper/s),
      ),
    ],
  },
  logs: {
    missing: alone("--dir none", NO_CLUSTER),
    unreachable: alone("--file cluster.yaml", SSH_REFUSED),
    denied: alone("--dir locked", FILE_DENIED),
    full: [cluster("", OUTPUT_FULL), cluster("--follow", OUTPUT_FULL)],
    stranger: LOCAL,
  },
  console: {
    missing: alone("--dir none", NO_CLUSTER),
    unreachable: "It serves its pages meanwhile, and they show the outage.",
    denied: alone("--dir locked", FILE_DENIED),
    full: SERVES,
    stranger: "It keeps serving, so stranger.test.ts has a test of its own for it.",
  },
  registry: {
    missing: alone("--dir none", NO_CLUSTER),
    unreachable: "It waits for the brokers, which may start after it.",
    denied: alone("--dir locked", FILE_DENIED),
    full: SERVES,
    stranger: stopped("--port 0 --topic other-schemas", REFUSED),
  },

  init: {
    missing: CREATES,
    unreachable: alone(
      "--adopt --hosts 127.0.0.2 --file adopted.yaml",
      /nothing was written.*\n  127.0.0.2: .*Connection refused/,
    ),
    denied: alone("--hosts 127.0.0.2 --file locked/new.yaml", FILE_DENIED),
    full: alone("--hosts 127.0.0.2 --file new.yaml", OUTPUT_FULL),
    stranger: "It expects no cluster: it writes a file for whatever is on the hosts that it is given.",
  },
  deploy: overSsh("--yes"),
  restart: overSsh("--yes"),
  destroy: overSsh("--yes"),

  "fault list": fault(""),
  "fault leader": fault("t", cluster("none", NO_TOPIC)),
  "fault wait": fault(""),
  "fault inject": fault("Produce --delay 1s", cluster("None --disconnect", /None/, 2)),
  "fault remove": fault("1", cluster("9", /there is no injection 9/)),
  "fault reset": fault(""),
  "fault pause": NODE_FAULT,
  "fault resume": NODE_FAULT,
  "fault isolate": NODE_FAULT,
  "fault heal": fault(""),
  "fault stop": NODE_FAULT,
  "fault start": NODE_FAULT,
  "fault kill": NODE_FAULT,

  down: {
    missing: "Its job is done if no cluster runs.",
    unreachable: LOCAL,
    denied: alone("--dir locked", FILE_DENIED),
    full: cluster("", OUTPUT_FULL),
    stranger: stopped("", /no cluster is running in/, 0),
  },
  recover: {
    ...overSsh("--plan --file cluster.yaml"),
    full: cluster("--plan", OUTPUT_FULL),
    stranger: stopped("--yes", /another cluster responds at zookeeper.connect/, 0),
  },
  fresh: {
    missing: alone("none --yes", /none cannot be read.*no such file/),
    unreachable: LOCAL,
    denied: alone("locked --yes", FILE_DENIED),
    full: cluster("odradek-data/node-1 --yes", OUTPUT_FULL),
    stranger: LOCAL,
  },
  up: {
    missing: CREATES,
    unreachable: "It starts the cluster.",
    denied: alone("--dir locked", FILE_DENIED),
    full: cluster("--detach --no-console", OUTPUT_FULL),
    stranger: stopped(
      "",
      /^the cluster in \S+ is running on ports \d+, \d+: use it with --dir .*odradek down --dir \S+\n$/,
    ),
  },

  // These come late, because they select a profile.
  "profile create": profile("p --bootstrap 127.0.0.1:9", alone("p --file none.yaml", /none.yaml does not exist/)),
  "profile list": profile("", NAMES_NOTHING),
  "profile show": profile("p", alone("absent", NO_PROFILE)),
  "profile use": profile("p", alone("absent", NO_PROFILE)),
  "profile accept": profile("p", alone("absent", NO_PROFILE)),
  "profile current": {
    ...profile("", NAMES_NOTHING),
    denied: "A home directory that the user cannot enter, as after sudo -u, selects no profile.",
  },
  "profile delete": profile("p", alone("absent", NO_PROFILE)),

  completion: {
    missing: alone("none", /'none' is invalid.*bash, zsh, fish/, 2),
    unreachable: LOCAL,
    denied: LOCAL,
    full: alone("bash", OUTPUT_FULL),
    stranger: LOCAL,
  },
  __complete: { missing: FILTERS, unreachable: LOCAL, denied: LOCAL, full: alone("to", OUTPUT_FULL), stranger: LOCAL },
};

export function casesAt(place: Case["place"]): (Case & { readonly condition: Condition; readonly line: string })[] {
  return Object.entries(FAILURES).flatMap(([command, row]) =>
    CONDITIONS.flatMap((condition) => {
      const cell = row[condition];
      const cases = typeof cell === "string" ? [] : [cell].flat();
      return cases
        .filter((one) => one.place === place)
        .map((one) => ({ ...one, condition, line: `${command} ${one.args.trim()}`.trim() }));
    }),
  );
}
