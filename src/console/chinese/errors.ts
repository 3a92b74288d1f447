/** What the Chinese pages say for an error's code. The server's English message follows it, with the names and figures. */
// oxfmt-ignore
const TEXTS: readonly (readonly [codes: string, text: string])[] = [
  ["UNKNOWN_TOPIC_OR_PARTITION UNKNOWN_TOPIC_ID", "主题或分区不存在，可能已被删除。"],
  ["TOPIC_ALREADY_EXISTS", "已有同名主题，或它的删除尚未完成。请换一个名称。"],
  ["INVALID_TOPIC_EXCEPTION", "主题名称无效、与已有主题冲突，或这是内部主题。"],
  ["INVALID_PARTITIONS", "分区数无效。分区只能增加，不能减少。"],
  ["INVALID_REPLICATION_FACTOR INVALID_REPLICA_ASSIGNMENT", "副本设置无效。副本数不能超过正在运行的 broker 数。"],
  ["INVALID_CONFIG ERR_CONFIG", "配置的名称或值无效，没有做任何更改。"],
  ["POLICY_VIOLATION", "集群不允许此操作：主题可能受保护、只做压实或处于只读状态，也可能已达到某项上限。"],
  ["TOPIC_DELETION_DISABLED", "此集群不允许删除主题（delete.topic.enable=false）。"],
  ["ERR_TOPIC_RECREATED", "读取期间，主题被删除并重新创建了。请重试。"],
  ["MESSAGE_TOO_LARGE RECORD_LIST_TOO_LARGE", "记录过大。请减小记录，或调高主题的 max.message.bytes。"],
  ["INVALID_RECORD CORRUPT_MESSAGE INVALID_TIMESTAMP", "记录无效或已损坏。写入压实主题的记录必须有键。"],
  ["OFFSET_OUT_OF_RANGE ERR_RECORD_NOT_FOUND ERR_NO_OFFSET", "该偏移量处没有记录：它已被删除、是事务标记，或尚未写入。"],
  ["ERR_UNDATED", "部分记录没有时间戳，无法按时间查找。请改用偏移量。"],
  ["NOT_ENOUGH_REPLICAS NOT_ENOUGH_REPLICAS_AFTER_APPEND", "同步副本少于 min.insync.replicas。请先恢复停止的 broker。"],
  ["LEADER_NOT_AVAILABLE NOT_LEADER_OR_FOLLOWER FENCED_LEADER_EPOCH " +
    "UNKNOWN_LEADER_EPOCH OFFSET_NOT_AVAILABLE REPLICA_NOT_AVAILABLE", "分区暂时没有可用的 leader。请稍后重试，或查看概览。"],
  ["PREFERRED_LEADER_NOT_AVAILABLE ELIGIBLE_LEADERS_NOT_AVAILABLE", "首选副本已停止或尚未同步，不能成为 leader。"],
  ["ELECTION_NOT_NEEDED", "首选副本已经是 leader。"],
  ["KAFKA_STORAGE_ERROR LOG_DIR_NOT_FOUND", "Broker 的磁盘已满或发生故障。请查看概览。"],
  ["NOT_CONTROLLER", "集群暂时没有控制器。请稍后重试。"],
  ["BROKER_NOT_AVAILABLE NETWORK_EXCEPTION ERR_UNREACHABLE ECONNREFUSED ECONNRESET ECONNABORTED " +
    "EPIPE EHOSTUNREACH ENETUNREACH ENOTFOUND EAI_AGAIN", "无法连接集群的服务器。请检查它是否在运行，以及地址和网络。"],
  ["REQUEST_TIMED_OUT ETIMEDOUT ERR_TIMEOUT ERR_NO_ANSWER", "集群没有及时响应。请稍后重试，或查看概览。"],
  ["THROTTLING_QUOTA_EXCEEDED", "已超出配额。请稍后重试。"],
  ["ERR_OTHER_CLUSTER", "这些端口上响应的是另一个集群。请检查地址。"],
  ["UNSUPPORTED_VERSION ERR_UNSUPPORTED_VERSION", "此集群的 broker 不支持该功能。"],
  ["COORDINATOR_NOT_AVAILABLE COORDINATOR_LOAD_IN_PROGRESS NOT_COORDINATOR", "协调者暂时不可用。请稍后重试。"],
  ["GROUP_ID_NOT_FOUND", "该组不存在，可能已被删除。"],
  ["INVALID_GROUP_ID", "组 ID 无效。"],
  ["NON_EMPTY_GROUP GROUP_SUBSCRIBED_TO_TOPIC UNKNOWN_MEMBER_ID REBALANCE_IN_PROGRESS ILLEGAL_GENERATION", "该组仍有成员。请先停止它的消费者。"],
  ["ERR_GROUP_TYPE", "此操作不适用于这种类型的组。"],
  ["TRANSACTIONAL_ID_NOT_FOUND ERR_NOTHING_TO_ABORT", "没有这个未结束的事务，它可能已经结束。"],
  ["ERR_TRANSACTION_CHANGED CONCURRENT_TRANSACTIONS INVALID_TXN_STATE " +
    "INVALID_PRODUCER_EPOCH PRODUCER_FENCED", "事务的状态已经改变。请重新查看后再试。"],
  ["ERR_NOT_DECIDED", "事务尚未结束。请稍后重试。"],
  ["REASSIGNMENT_IN_PROGRESS ERR_REBALANCE_IN_PROGRESS", "已有副本正在迁移。请等待它完成，或先取消。"],
  ["NO_REASSIGNMENT_IN_PROGRESS", "没有正在进行的副本迁移。"],
  ["ERR_PLAN ERR_MOVE", "无法规划或完成副本迁移。请检查各 broker 是否都在运行。"],
  ["ERR_USER_EXISTS DUPLICATE_RESOURCE", "该用户或条目已存在。"],
  ["ERR_NO_USER RESOURCE_NOT_FOUND", "该用户或条目不存在，可能已被删除。"],
  ["ERR_USER UNACCEPTABLE_CREDENTIAL UNSUPPORTED_SASL_MECHANISM", "用户名、密码或认证机制不符合要求。"],
  ["ERR_ACL INVALID_PRINCIPAL_TYPE", "ACL 无效。请检查主体、主机和资源。"],
  ["ERR_WOULD_OPEN", "删除这些 ACL 会使资源对所有用户开放，需要先确认。"],
  ["SECURITY_DISABLED", "此集群没有启用 ACL（authorizer.class.name）。"],
  ["TOPIC_AUTHORIZATION_FAILED GROUP_AUTHORIZATION_FAILED CLUSTER_AUTHORIZATION_FAILED " +
    "TRANSACTIONAL_ID_AUTHORIZATION_FAILED ERR_ZNODE_AUTHORIZATION_FAILED", "集群的 ACL 不允许控制台的用户执行此操作。"],
  ["ERR_AUTHENTICATION SASL_AUTHENTICATION_FAILED ERR_KERBEROS ERR_KERBEROS_UNAVAILABLE", "控制台无法登录集群。请检查它的凭据，然后重启控制台。"],
  ["ERR_TLS_PLAINTEXT ERR_TLS_UNTRUSTED ERR_TLS_HOST_NAME " +
    "ERR_TLS_CERTIFICATE_REQUIRED ERR_TLS_HANDSHAKE ERR_TLS_EXPIRED", "与集群的 TLS 连接失败。请检查协议和证书。"],
  ["ERR_SSH ERR_SSH_TUNNEL ERR_REMOTE", "无法通过 ssh 访问服务器。"],
  ["ERR_ZOOKEEPER ERR_ZOOKEEPER_SESSION ERR_ZOOKEEPER_STALLED", "ZooKeeper 拒绝了请求或没有响应。请检查它是否达到法定人数。"],
  ["ERR_ZNODE_NOT_FOUND", "该 znode 不存在。请检查路径。"],
  ["ERR_ZNODE ERR_ZNODE_NAME", "Znode 的路径或数据无效。"],
  ["ERR_SCHEMA", "Schema 无效。请更正后再试。"],
  ["ERR_SCHEMA_DATA ERR_FORMAT", "数据与所选的格式或 schema 不符。"],
  ["ERR_SCHEMA_BUSY ERR_THREAD ERR_THREAD_LIMIT", "处理 schema 失败，或超出了时间或内存的限制。请稍后重试。"],
  ["ERR_SCHEMA_REGISTRY", "Schema 注册中心拒绝了请求或没有响应：schema 可能无效、不兼容或不存在。"],
  ["ERR_USAGE EINVAL INVALID_REQUEST ERR_CSV ERR_DATE_TIME ERR_DURATION", "输入的内容无效。请更正后再试。"],
  ["ERR_NOT_FOUND ERR_NODE_NOT_FOUND ERR_NO_ROUTE", "请求的内容不存在。"],
  ["ERR_NODE ERR_STOP_IN_PROGRESS", "现在无法启动或停止该节点。请稍后重试。"],
  ["ERR_READ_ONLY", "此控制台为只读模式。"],
  ["ERR_FAULTS_DISABLED", "此集群没有启用故障注入（--faults）。"],
  ["ERR_TOKEN", "登录已失效。请重新输入令牌。"],
  ["ERR_HOST ERR_ORIGIN", "控制台不接受经由此地址的请求。请检查 --allow-host 和代理的配置。"],
  ["ERR_CLOSED", "连接已关闭。请重试。"],
  ["ERR_INTERNAL UNKNOWN_SERVER_ERROR", "发生了意外错误。请查看控制台或 broker 的日志。"],
  ["HTTP_502 HTTP_503 HTTP_504", "代理没有收到控制台服务的响应。"],
];

export const CHINESE_ERRORS: ReadonlyMap<string, string> = new Map(
  TEXTS.flatMap(([codes, text]) => codes.split(" ").map((code) => [code, text])),
);

/** The server words this error in the page's language. */
export const TRANSLATED_BY_SERVER = "ERR_INPUT";
