import { messages } from "../../ui/index.ts";

/** For each kind of znode: a title, and what it is for. */

const en = {
  root: [
    "Root",
    "Kafka keeps all of the cluster's metadata under this znode. " +
      "Records and committed offsets are not here: they are in the brokers' logs.",
  ],
  admin: [
    "Requests to the controller",
    "Tools leave requests here. The controller watches for them, carries them out and deletes them.",
  ],
  deletions: ["Topics being deleted", "Each child names a topic that is marked for deletion."],
  deletion: [
    "Deletion request",
    "This topic is marked for deletion. The znode goes away once its replicas are removed. An Apache broker that is down delays it.",
  ],
  "preferred-election": [
    "Election request",
    "Asks the controller to make the first replica the leader of these partitions.",
  ],
  reassignment: [
    "Reassignment request",
    "Asks the controller to move these partitions to other brokers. Only tools that talk to ZooKeeper directly use it.",
  ],
  brokers: ["Brokers and topics", "Which brokers are alive, and where each partition is placed."],
  "broker-ids": [
    "Live brokers",
    "Each running broker holds one ephemeral child. The controller watches this list: when a child goes away, the failover begins.",
  ],
  broker: [
    "Broker registration",
    "The broker creates this znode when it starts, with the addresses that clients are given. It ends with the " +
      "broker's session, or when another broker finds its process dead, which is how the cluster learns of a crash.",
  ],
  "broker-health": [
    "Health report",
    "The state of this broker's disk, and the brokers that do not answer it. " +
      "From all reports, the brokers work out which of them must give up its roles.",
  ],
  "broker-moves": [
    "Planned moves",
    "The controller lists here the partitions that it is about to take from this broker. " +
      "The broker answers when their followers have every acknowledged record.",
  ],
  "broker-probe": [
    "Liveness probe",
    "Another broker writes here when this broker's port refuses connections. " +
      "A live broker clears the znode; otherwise its registration is removed before its session expires.",
  ],
  "epoch-counter": [
    "Counter of leader epochs",
    "The controller creates and removes it to find an unused leader epoch, after a partition's state was deleted.",
  ],
  "partition-loss": [
    "Losses of a partition",
    "The last time that this partition may have lost records, and the offset at which it went on.",
  ],
  "fastest-rate": [
    "Fastest rate",
    "A bound on the records that any partition has taken in 5 seconds. It decides how many offsets are skipped after a loss.",
  ],
  "deletion-orders": [
    "Missed deletions",
    "The topics that were deleted while a broker was down. It deletes their logs when it returns, and then removes these znodes.",
  ],
  "deleted-topics": [
    "Deleted topics",
    "Where recently deleted topics ended. A restore of such a topic goes on at those offsets.",
  ],
  "broker-holders": [
    "Holders of broker ids",
    "The server that last started with each broker id, and whether it began with empty disks.",
  ],
  "replaced-servers": [
    "Replaced servers",
    "The servers that odradek deploy has replaced. Each stays out of the cluster while its znode exists.",
  ],
  "broker-generations": [
    "Broker generations",
    "Each broker keeps one counter here and in its log directories. " +
      "If they differ at a start, the side with the lower one was restored from an older copy.",
  ],
  backup: [
    "Age of the backup",
    "Scheduled backups record here when their last complete run began, and how old it may become.",
  ],
  "broker-sequence": [
    "Broker id counter",
    "A broker without a broker.id writes here, and derives its id from the znode's new version.",
  ],
  topics: [
    "Topics",
    "One child for each topic. The controller watches this list, and creates the partitions of a new child.",
  ],
  topic: [
    "Replica assignment",
    "The brokers that hold each partition of the topic. The first one in each list is the preferred leader.",
  ],
  partitions: ["Partitions", "One child for each partition of the topic."],
  partition: ["Partition", "It has no data of its own. Its child, state, names the leader and the in-sync replicas."],
  "partition-state": [
    "Leader and ISR",
    "Who leads the partition, and which replicas are in sync and may take over. " +
      "Each write is conditional on the znode's version, so an outdated controller or leader cannot overwrite it.",
  ],
  cluster: ["Cluster identity", "Holds the cluster's id."],
  "cluster-id": [
    "Cluster id",
    "Written once, by the first broker. Each broker stores it in meta.properties, and refuses to join a cluster with another id.",
  ],
  configs: [
    "Dynamic settings",
    "Settings that were changed while the cluster runs. They take precedence over server.properties.",
  ],
  "config-changes": [
    "Setting notifications",
    "Every broker watches this list, and reloads the settings that a new child names.",
  ],
  "config-change": [
    "Setting notification",
    "Tells the brokers that these settings have changed. It is deleted after 15 minutes.",
  ],
  "topic-config": ["Topic settings", "The settings in which this topic differs from the brokers' defaults."],
  "broker-config": [
    "Broker settings",
    "The dynamic settings of this broker. They take precedence over the cluster's defaults and its server.properties.",
  ],
  "default-broker-config": [
    "Defaults for all brokers",
    "Dynamic settings that apply to every broker without its own value.",
  ],
  "user-config": ["User settings", "A user's quotas and SCRAM credentials."],
  "client-config": ["Client quotas", "The quotas of the clients with this client.id."],
  "group-config": ["Group settings", "The settings that this consumer group or share group overrides."],
  "config-type": ["Settings by entity", "One child for each entity of this type that has dynamic settings."],
  consumers: [
    "Old consumers",
    "Consumers before Kafka 0.9 kept their groups here. Today's groups are in the topic __consumer_offsets.",
  ],
  consumer: ["Old consumer group", "Members or offsets of a consumer that stores them in ZooKeeper."],
  controller: [
    "Controller",
    "The broker that creates this ephemeral znode first is the controller, and elects the partitions' leaders. " +
      "When its session ends, the other brokers race to create it again.",
  ],
  "controller-epoch": [
    "Controller epoch",
    "Counts the controller elections. Brokers ignore requests with an older epoch, which fences a controller that has been replaced.",
  ],
  tokens: ["Delegation tokens", "The owners and lifetimes of delegation tokens."],
  features: ["Feature versions", "The feature versions that all brokers have agreed on."],
  "isr-changes": [
    "ISR notifications",
    "Leaders that write an ISR to ZooKeeper themselves report it to the controller here.",
  ],
  "isr-change": [
    "ISR notification",
    "The ISR of these partitions has changed. The controller tells the brokers, and deletes the znode.",
  ],
  "acl-changes": ["ACL notifications", "Tells the brokers to reload the ACLs of a resource."],
  acls: ["Kafka ACLs", "Who may do what, by resource type and name. Prefixed patterns are under /kafka-acl-extended."],
  "producer-ids": [
    "Producer id block",
    "The last block of producer ids that a broker has reserved for idempotent and transactional producers.",
  ],
  "log-dir-events": ["Disk failure notifications", "A broker reports here that one of its log directories has failed."],
  "log-dir-event": [
    "Disk failure notification",
    "A log directory of this broker has failed. The controller moves the leaders that were on it.",
  ],
  zookeeper: ["ZooKeeper's own data", "Reserved for ZooKeeper. Kafka does not use it."],
  ensemble: ["Ensemble", "The members, with their quorum and election ports. It is empty on a standalone member."],
  quotas: ["ZooKeeper quotas", "Limits on the znodes and bytes of a subtree."],
} satisfies Record<string, [string, string]>;

type ZnodeTexts = Readonly<Record<keyof typeof en, readonly [title: string, purpose: string]>>;

const zh: ZnodeTexts = {
  root: [
    "根节点",
    "Kafka 把集群的全部元数据保存在这个 znode 之下。记录和已提交的位移不在这里，而在各 broker 的日志中。",
  ],
  admin: ["发给控制器的请求", "工具把请求写在这里。控制器监听到请求后执行，然后将其删除。"],
  deletions: ["正在删除的主题", "每个子节点对应一个已标记为删除的主题。"],
  deletion: [
    "删除请求",
    "该主题已标记为删除。所有副本都删除后这个 znode 才会消失，因此宕机的 Apache broker 会推迟删除。",
  ],
  "preferred-election": ["选举请求", "请求控制器让第一个副本成为这些分区的 leader。"],
  reassignment: ["重分配请求", "请求控制器把这些分区迁移到其他 broker。只有直接连接 ZooKeeper 的工具使用它。"],
  brokers: ["Broker 与主题", "哪些 broker 存活，以及每个分区放在哪里。"],
  "broker-ids": [
    "存活的 broker",
    "每个运行中的 broker 持有一个临时子节点。控制器监听这个列表：子节点一消失，故障转移就开始。",
  ],
  broker: [
    "Broker 注册信息",
    "Broker 启动时创建这个 znode，写入提供给客户端的地址。它在 broker 的会话结束或其他 broker 发现其进程已退出时消失，集群由此得知 broker 崩溃。",
  ],
  "broker-health": [
    "健康报告",
    "这个 broker 的磁盘状态，以及不响应它的其他 broker。各 broker 根据所有报告判断哪个 broker 必须交出它的角色。",
  ],
  "broker-moves": [
    "计划内的 leader 切换",
    "控制器在这里列出即将从这个 broker 移走的分区。这些分区的 follower 拥有每一条已确认的消息后，broker 就会应答。",
  ],
  "broker-probe": [
    "存活探测",
    "当这个 broker 的端口拒绝连接时，其他 broker 会写入这里。存活的 broker 会清空这个 znode；否则它的注册会在会话过期之前被删除。",
  ],
  "epoch-counter": [
    "leader epoch 计数器",
    "分区的状态被删除后，controller 创建并删除它，以得到未用过的 leader epoch。",
  ],
  "partition-loss": ["分区的丢失记录", "该分区最近一次可能丢失消息的情况，以及它从哪个偏移量继续。"],
  "fastest-rate": ["最快速率", "任何分区在 5 秒内接收的消息数的上限。它决定丢失消息之后跳过多少偏移量。"],
  "deletion-orders": ["错过的删除", "broker 宕机期间删除的主题。它恢复后会删除这些主题的日志，然后移除这些 znode。"],
  "deleted-topics": ["已删除的主题", "最近删除的主题止于何处。还原这样的主题时，会从这些偏移量继续。"],
  "broker-holders": ["Broker id 的持有者", "最近一次以各个 broker id 启动的服务器，以及它最初是否从空磁盘启动。"],
  "replaced-servers": [
    "被替换的服务器",
    "被 odradek deploy 替换的服务器。只要对应的 znode 存在，该服务器就不会再加入集群。",
  ],
  "broker-generations": [
    "Broker 代数",
    "每个 broker 在这里和自己的日志目录中保存同一个计数器。如果启动时两者不同，说明较小的一方是从旧副本恢复的。",
  ],
  backup: ["备份时间", "定时备份在这里记录上一次完整备份的开始时间，以及允许的最长间隔。"],
  "broker-sequence": [
    "Broker ID 计数器",
    "没有 broker.id 的 broker 会写入这里，并根据 znode 的新版本号得到自己的 ID。",
  ],
  topics: ["主题", "每个主题一个子节点。控制器监听这个列表，并为新的子节点创建分区。"],
  topic: ["副本分配", "主题的每个分区存放在哪些 broker 上。每个列表中的第一个是优先 leader。"],
  partitions: ["分区", "主题的每个分区一个子节点。"],
  partition: ["分区", "它本身没有数据。子节点 state 记录 leader 和同步副本。"],
  "partition-state": [
    "Leader 与 ISR",
    "谁是分区的 leader，哪些副本保持同步、可以接任。每次写入都以 znode 的版本号为条件，因此过期的控制器或 leader 无法覆盖它。",
  ],
  cluster: ["集群标识", "保存集群的 ID。"],
  "cluster-id": [
    "集群 ID",
    "由第一个 broker 写入，只写一次。每个 broker 把它存入 meta.properties，并拒绝加入 ID 不同的集群。",
  ],
  configs: ["动态配置", "集群运行期间修改的配置，优先于 server.properties。"],
  "config-changes": ["配置变更通知", "每个 broker 都监听这个列表，并重新加载新的子节点所指的配置。"],
  "config-change": ["配置变更通知", "通知各 broker 这些配置已经改变。15 分钟后删除。"],
  "topic-config": ["主题配置", "该主题与 broker 默认值不同的配置。"],
  "broker-config": ["Broker 配置", "该 broker 的动态配置，优先于集群默认值和它的 server.properties。"],
  "default-broker-config": ["所有 broker 的默认值", "适用于所有未单独设置的 broker 的动态配置。"],
  "user-config": ["用户配置", "用户的配额和 SCRAM 凭据。"],
  "client-config": ["客户端配额", "使用该 client.id 的客户端的配额。"],
  "group-config": ["组配置", "该消费者组或共享组单独设置的配置。"],
  "config-type": ["按实体分类的配置", "这一类中每个有动态配置的实体对应一个子节点。"],
  consumers: [
    "旧版消费者",
    "Kafka 0.9 之前的消费者把消费者组保存在这里。现在的消费者组保存在主题 __consumer_offsets 中。",
  ],
  consumer: ["旧版消费者组", "把成员或位移保存在 ZooKeeper 中的消费者的数据。"],
  controller: [
    "控制器",
    "最先创建这个临时 znode 的 broker 成为控制器，负责选举分区的 leader。它的会话结束后，其他 broker 会争相重新创建。",
  ],
  "controller-epoch": ["控制器纪元", "控制器选举的次数。Broker 会忽略纪元较旧的请求，从而隔离已被取代的控制器。"],
  tokens: ["委托令牌", "委托令牌的所有者和有效期。"],
  features: ["特性版本", "所有 broker 一致同意的特性版本。"],
  "isr-changes": ["ISR 变更通知", "自行把 ISR 写入 ZooKeeper 的 leader 在这里通知控制器。"],
  "isr-change": ["ISR 变更通知", "这些分区的 ISR 已经改变。控制器通知各 broker 后删除这个 znode。"],
  "acl-changes": ["ACL 变更通知", "通知各 broker 重新加载某个资源的 ACL。"],
  acls: ["Kafka ACL", "按资源类型和名称记录谁可以做什么。前缀模式位于 /kafka-acl-extended 之下。"],
  "producer-ids": ["生产者 ID 段", "Broker 最近一次为幂等和事务生产者预留的一段生产者 ID。"],
  "log-dir-events": ["磁盘故障通知", "Broker 在这里报告它的某个日志目录发生故障。"],
  "log-dir-event": ["磁盘故障通知", "该 broker 的一个日志目录发生故障。控制器会转移其上的 leader。"],
  zookeeper: ["ZooKeeper 自身的数据", "ZooKeeper 保留，Kafka 不使用。"],
  ensemble: ["集群成员", "各成员及其仲裁端口和选举端口。单机模式下为空。"],
  quotas: ["ZooKeeper 配额", "对子树的 znode 数量和字节数的限制。"],
};

export const useZnodeText = messages<ZnodeTexts>({ en, zh });
