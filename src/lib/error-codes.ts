import type { Brand } from "./brand.ts";

/**
 * Odradek's own error codes by subject, each with its meaning and, where there is one, the fix. A released code keeps
 * its name. `npm run docs` writes the tables of docs/reference/errors.md from this, so links are relative to it.
 */
// oxfmt-ignore
export const ERROR_CODES = {
  "Installation and configuration": {
    ERR_NATIVE_MODULE: ("A native binary cannot be loaded. " +
"See [Installing and starting](../operate/troubleshooting.md#installing-and-starting)."),
    ERR_UNSUPPORTED_SYSTEM: ("The command cannot run on this system. Nodes need Node.js. " +
"On Windows, run `odradek deploy` and the other commands for a cluster file in WSL."),
    ERR_USAGE: "An option or argument is invalid, or contradicts an existing cluster's files.",
    ERR_CONFIG: "A config is invalid. Fix the lines that the message lists.",
    ERR_CONFIG_FILE: "A config file is missing, unreadable or invalid.",
    ERR_PROFILE: "A profile is missing, is incomplete or already exists. `odradek profile list` shows the saved ones.",
    ERR_PROPERTIES: "A properties file has a malformed escape sequence.",
    ERR_LISTEN: "A local cluster cannot open a port. Change the port or address.",
    ERR_LISTENER: "A broker's listener cannot be opened, reached or changed as configured.",
    ERR_ADMIN_PORT: "The port of ZooKeeper's AdminServer cannot be opened. Free it, or choose another.",
    ERR_METRICS_PORT: "The metrics port cannot be opened. Free it, or choose another.",
  },
  Brokers: {
    ERR_BROKER_ID: ("`meta.properties` belongs to another broker or cluster. Correct `broker.id`, " +
"`log.dirs` or `zookeeper.connect`. For a copied node, run `odradek fresh`, which deletes its data."),
    ERR_BROKER_ID_IN_USE: "Another process has registered this id. Give each broker its own `broker.id`.",
    ERR_ENDPOINT_IN_USE: "Another broker has registered this address. Correct `advertised.listeners`.",
    ERR_META_PROPERTIES: "`meta.properties` is damaged. Remove it as the message describes.",
    ERR_CHECKPOINT: "A checkpoint file is damaged. Remove it as the message describes.",
    ERR_LOG_DIRECTORY_LOCKED: "Another broker is using the log directory. Stop it, or use another directory.",
    ERR_LOG_DIRECTORY_NAME: ("`log.dirs` contains a directory that is not a partition. Move it elsewhere. " +
"For `lost+found`, set `log.dirs` to a subdirectory of the mount point."),
    ERR_DUPLICATE_LOG: "Two log directories hold the same partition. Remove the older copy.",
    ERR_LOG_EXISTS: ("A partition's directory is in use. If it appeared after the broker started, restart the broker. " +
"On a disk that ignores case, topic names must differ by more than case."),
    ERR_LOG_STORAGE: ("A log is closed, or its directory is offline. " +
"[Fix the disk](../operate/servers-and-disks.md#a-failed-disk) and restart."),
    ERR_NO_LOG_DIRECTORY: "All log directories are offline. [Fix the disk](../operate/servers-and-disks.md#a-failed-disk) and restart.",
    ERR_SET_ASIDE: "Records that were set aside could not be restored. They are unchanged.",
    ERR_RECORD_WORK: "Validating, converting or compacting records failed unexpectedly.",
    ERR_THREAD: "A worker thread failed.",
    ERR_THREAD_LIMIT: "A worker thread exceeded its time or memory, and was stopped.",
    ERR_STOPPING: "The broker is shutting down. Clients retry on the next leader.",
    ERR_NOT_FOLLOWER: "A truncation was dropped because the partition's leadership changed.",
    ERR_TEXT_TOO_LONG: "A string is too long for this version of a message.",
    ERR_CONTROLLER_MOVED: "Another broker has become the controller.",
    ERR_NO_ELIGIBLE_LEADER: "No replica of a partition can be elected. Start its in-sync replicas.",
    ERR_PARTITION_STATE: "The controller cannot read or write a partition's state in ZooKeeper.",
  },
  "ZooKeeper clients": {
    ERR_ZOOKEEPER: "ZooKeeper rejected a request. Check its log, and the znode's ACL.",
    ERR_ZOOKEEPER_SESSION: "The ZooKeeper session ended during an operation. A broker opens a new one.",
    ERR_ZOOKEEPER_SESSION_LOST: "The controller's ZooKeeper session ended. A new controller is elected.",
    ERR_ZOOKEEPER_STALLED: "ZooKeeper is not responding. Check that it has a quorum.",
    ERR_BROKER_GIVEN_UP: "A broker that `odradek recover` took for lost has returned with its data, and stays out.",
    ERR_BROKER_REPLACED: ("Deploy has replaced this broker, or one that began empty runs with its id. " +
"It [stays out](../operate/servers-and-disks.md#the-old-server-comes-back)."),
    ERR_ZOOKEEPER_RESTORED: "ZooKeeper was restored from an older copy. Restart all brokers.",
    ERR_ZNODE: "A znode's data is malformed or too large. Correct or remove the znode.",
    ERR_ZNODE_NAME: "A name is not valid in a znode path.",
    ERR_NO_ANSWER: "A member did not respond to a four-letter word.",
    ERR_NO_BROKERS: "No broker with a suitable listener is registered. Use `--bootstrap-server`.",
    ERR_SHELL: "A command of the ZooKeeper shell failed.",
  },
  "ZooKeeper members": {
    ZK_DATA_DIRECTORY: "`dataDir` or `dataLogDir` is missing, or the two are swapped. Correct the paths.",
    ZK_LOCKED: "Another member is using the data directory. Stop it, or use another directory.",
    ZK_LOG: ("The transaction log is corrupt, incomplete or not writable. " +
"[Resynchronize the member](../operate/servers-and-disks.md#a-corrupt-zookeeper-member). " +
"If the message mentions `jute.maxbuffer`, raise that instead."),
    ZK_SNAPSHOT: ("No snapshot can be read or written. " +
"[Resynchronize the member](../operate/servers-and-disks.md#a-corrupt-zookeeper-member)."),
    ZK_EPOCH: ("The epoch files are invalid or contradict the log. " +
"[Resynchronize the member](../operate/servers-and-disks.md#a-corrupt-zookeeper-member)."),
    ZK_TRUNCATE: ("The log cannot be truncated to match the leader's. " +
"[Resynchronize the member](../operate/servers-and-disks.md#a-corrupt-zookeeper-member)."),
    ZK_PACKET: "Another member sent a malformed packet or snapshot, and was disconnected.",
    ZK_RECONFIGURED: ("The leader changed the ensemble with `reconfig`, which is disabled on this member. " +
"[Enable it](../operate/reconfig.md#enable-it) and restart the member."),
    ZK_REPLACED: ("Deploy has replaced this member, or another one runs with its id. " +
"It [stays out](../operate/servers-and-disks.md#the-old-server-comes-back)."),
    ZK_CONFIG_WRITE: ("A member with `reconfigEnabled=true` cannot write [its config files](../operate/reconfig.md#files). " +
"Fix their directory and restart the member."),
    ZK_UNKNOWN_OWNER: "A znode is of an extended type that is not supported.",
    ERR_SYNC_THREAD: "The fsync thread exited, so the latest writes may not be on disk.",
  },
  "TLS, logins and ACLs": {
    ERR_TLS_STORE: "A key store or trust store cannot be used. Correct what the message names.",
    ERR_TLS_SETTINGS: "A TLS setting cannot be used. Correct what the message names.",
    ERR_TLS_UNTRUSTED: "A certificate is not trusted. Add its authority to the trust store.",
    ERR_TLS_EXPIRED: "A certificate has expired or is not yet valid. Renew it, or correct the clock.",
    ERR_TLS_HOST_NAME: "A certificate lacks the host name. Connect by a name that it lists.",
    ERR_TLS_CERTIFICATE_REQUIRED: "The server requires a client certificate. Give the client a key store.",
    ERR_TLS_PLAINTEXT: "Only one side uses TLS. Use the same security protocol on both.",
    ERR_TLS_HANDSHAKE: "A TLS handshake failed for another reason. See [Security](../operate/troubleshooting.md#security).",
    ERR_TLS_PRINCIPAL: "No rule of `ssl.principal.mapping.rules` applies to a certificate.",
    ERR_JAAS: "A JAAS entry cannot be used. Correct what the message names.",
    ERR_AUTHENTICATION: "A login to ZooKeeper, or between its members, failed. See [Security](../operate/troubleshooting.md#security).",
    ERR_KERBEROS: "A keytab, a ticket or the system's library can't be used. See [Kerberos](../operate/kerberos.md).",
    ERR_KERBEROS_UNAVAILABLE: "The KDC does not respond, or too many logins are waiting.",
    ERR_IDENTITY_PROVIDER: "The OAUTHBEARER identity provider returned no usable token or keys.",
    ERR_HTTP: "An HTTP request to the identity provider failed.",
    ERR_ACL: "An ACL or an ACL filter is invalid.",
    ERR_WOULD_OPEN: "Removing a resource's last ACL may open it to everybody. Add another ACL, or give `--allow-open`.",
    ERR_USER: "A SCRAM user's credentials cannot be read.",
    ERR_NO_USER: "The SCRAM user does not exist.",
    ERR_USER_EXISTS: "The SCRAM user already exists. Set its password instead.",
  },
  "Local clusters and the test kit": {
    ERR_CLUSTER_DIRECTORY: ("`--dir` holds no cluster, holds other files, or was copied or moved. " +
"Choose another directory, or correct the paths in `node-N/config`."),
    ERR_CLUSTER_RUNNING: "The directory's cluster is already running. Run `odradek down`.",
    ERR_NODE: "A node failed to start, or too many nodes keep crashing. Read `node-N/node.log`.",
    ERR_STOP: "`odradek down` could not stop the cluster.",
    ERR_FRESH: "`odradek fresh` cannot reset this directory.",
    ERR_TIMEOUT: "A call of the test kit waited too long. The message says for what, and `cluster.logs()` shows why.",
    ERR_CLOSED: "A cluster or client was used after `close()`.",
  },
  Commands: {
    ERR_UNREACHABLE: "No broker or member was reached. Check that the cluster is running, and the address.",
    ERR_OTHER_CLUSTER: ("Another cluster responds on the ports of a directory, a cluster file or a profile. " +
      "Stop it, name it with `--bootstrap`, or run `odradek profile accept`."),
    ERR_UNSUPPORTED_VERSION: "The broker supports no version of the request that the command can send.",
    ERR_CANCELLED: "A prompt was cancelled, and nothing was changed.",
    ERR_FILE: "An input file cannot be read.",
    ERR_OUTPUT: "A write to the standard output failed, so the output is incomplete. Check the free space of its disk.",
    ERR_CSV: "A CSV file of offsets is malformed.",
    ERR_DATE_TIME: "A date and time is not of the form `2026-11-22T14:05:00.000`.",
    ERR_DURATION: "A duration is not of the form `PnDTnHnMn.nS`.",
    ERR_LINE: "A line of a command's input is too long, lacks a separator or has a malformed header.",
    ERR_TOPIC_RECREATED: "A topic was deleted and created again while it was read. Read the new one from its start.",
    ERR_UNDATED: "Some records have no timestamp, so a time cannot select them. Give an offset.",
    ERR_FORMAT: "A key or value does not match the chosen format.",
    ERR_NO_OFFSET: "A consumer has neither a committed offset nor a reset policy.",
    ERR_GROUP_TYPE: "The group is of another type than the command needs.",
    ERR_PLAN: "No partition assignment meets the request.",
    ERR_MOVE: "A partition move was refused, cancelled or replaced.",
    ERR_TRANSACTION_ABORTED: "The record's transaction was aborted.",
    ERR_TRANSACTION_STATE: "The transactional producer's state does not allow the call.",
    ERR_TRANSACTION_CHANGED: "The transaction changed after it was shown, so it was not aborted.",
    ERR_NOT_DECIDED: "No undecided transaction matches, or its leader has not applied the decision yet.",
    ERR_NOTHING_TO_ABORT: "No open transaction matches.",
    ERR_BACKUP: "The directory is not a backup of this cluster, is in use, has a newer format, or has reached a limit.",
    ERR_BACKUP_DAMAGED: ("A file of the backup is missing or changed. " +
"[Check the backup](../operate/backup.md#checking-a-backup) and replace the file."),
    ERR_BACKUP_INCOMPLETE: "The last backup did not finish. Run it again, or restore with `--allow-incomplete`.",
    ERR_BACKUP_REMOTE: "An upload or a download failed. See [Remote copies](backup.md#when-a-transfer-fails).",
    ERR_RESTORE: "A topic to restore holds other records, or another client changed it. See [Restoring](../operate/restore.md).",
    ERR_STANDBY: "A standby can't follow or take over. Do what the message says, and see [A standby](../operate/standby.md).",
    ERR_RECOVER: ("`odradek recover` can't go on. Do what the message says, and " +
"[run it again](../operate/servers-and-disks.md#recover-from-a-loss)."),
    ERR_CORRUPT_INDEX: "A dumped index file is corrupt.",
    ERR_STOPPED: "A dump was stopped before its end.",
    ERR_SSH: "`odradek deploy` lost a server. Fix the connection and [run it again](../operate/deploy.md#what-a-run-does).",
    ERR_SSH_TUNNEL: "A server's sshd refuses to forward connections. Set `AllowTcpForwarding local` for the ssh user.",
    ERR_REMOTE: "A command failed on a server. Fix the cause and [deploy again](../operate/deploy.md#what-a-run-does).",
    ERR_DEPLOY: "A step of `odradek deploy` failed. Fix the cause and [run it again](../operate/deploy.md#what-a-run-does).",
    ERR_TARBALL: "The server tarball cannot be built or used.",
  },
  Schemas: {
    ERR_SCHEMA: "A schema is invalid, or exceeds a limit. Correct the place that the message names.",
    ERR_SCHEMA_DATA: "A record or a JSON line does not match its schema.",
    ERR_SCHEMA_BUSY: "Too many schemas are waiting to be parsed. Try again later.",
    ERR_SCHEMA_REGISTRY: "A schema registry cannot be reached, or rejected a request.",
    ERR_REGISTRY: "The schema registry's process ended while it started. Read its output.",
    ERR_REGISTRY_TOPIC: "The registry's topic must have one partition and `cleanup.policy=compact`.",
    ERR_REGISTRY_REQUEST: "The registry refused a request, with one of [its error codes](../develop/registry.md#errors).",
  },
  "The console": {
    ERR_TOKEN: "The request lacks the console's token.",
    ERR_HOST: "The console does not know the host name. Use its IP address, or [allow the name](../operate/console.md#behind-a-proxy).",
    ERR_ORIGIN: "The request came from another site's page.",
    ERR_READ_ONLY: "The console is read-only.",
    ERR_FAULTS_DISABLED: "The cluster runs without faults. Start it with [`odradek up --faults`](../develop/test-kit.md#faults).",
    ERR_CONSOLE: "`odradek fault` cannot reach the console, or `odradek up --faults` cannot serve it.",
    ERR_INJECTION_NOT_FOUND: "The injection does not exist, or a reset has removed it.",
    ERR_NO_ROUTE: "The route does not exist.",
    ERR_INPUT: "The request's parameters or body are invalid or too large.",
    ERR_NOT_FOUND: "This console has no local nodes, or no ZooKeeper address.",
    ERR_NODE_NOT_FOUND: "The node does not exist.",
    ERR_RECORD_NOT_FOUND: "The partition has no record at this offset.",
    ERR_ZNODE_NOT_FOUND: "The znode does not exist.",
    ERR_ZNODE_AUTHORIZATION_FAILED: "The znode's ACL does not allow reading it.",
    ERR_STOP_IN_PROGRESS: "The node is still stopping. Wait for it, or kill it.",
    ERR_REBALANCE_IN_PROGRESS: "A rebalance is already running. Wait for it, or cancel it.",
    ERR_INTERNAL: "A bug in the console. Please report it.",
  },
} as const;

type Subject = keyof typeof ERROR_CODES;

export type OwnCode = { [S in Subject]: keyof (typeof ERROR_CODES)[S] }[Subject];

/** The system's codes that we also raise ourselves, with their usual meaning. */
// oxfmt-ignore
type SystemCode =
  | "EACCES" | "EADDRINUSE" | "EADDRNOTAVAIL" | "EBADF" | "ECANCELED" | "ECONNABORTED" | "ECONNREFUSED" | "ECONNRESET"
  | "EFBIG" | "EHOSTUNREACH" | "EINVAL" | "EIO" | "ENOENT" | "ENOTFOUND" | "EPROTO" | "ESHUTDOWN" | "ETIMEDOUT";

/** The errors of Kafka's protocol that we also raise ourselves. */
// oxfmt-ignore
type KafkaErrorName =
  | "BROKER_NOT_AVAILABLE" | "COORDINATOR_NOT_AVAILABLE" | "CORRUPT_MESSAGE" | "GROUP_ID_NOT_FOUND" | "INVALID_CONFIG"
  | "INVALID_PARTITIONS" | "INVALID_REPLICATION_FACTOR" | "INVALID_REQUEST" | "INVALID_TOPIC_EXCEPTION"
  | "LEADER_NOT_AVAILABLE" | "MESSAGE_TOO_LARGE" | "NON_EMPTY_GROUP" | "OFFSET_OUT_OF_RANGE" | "POLICY_VIOLATION"
  | "PRODUCER_FENCED" | "REQUEST_TIMED_OUT" | "RESOURCE_NOT_FOUND" | "SASL_AUTHENTICATION_FAILED"
  | "TRANSACTIONAL_ID_NOT_FOUND" | "UNKNOWN_TOPIC_OR_PARTITION" | "UNSUPPORTED_SASL_MECHANISM" | "UNSUPPORTED_VERSION";

/** A code that is only passed on: that of another error, of a broker's response, or from another process. */
export type RelayedCode = Brand<string, "RelayedCode">;

export type OperationalCode = OwnCode | SystemCode | KafkaErrorName | RelayedCode;
