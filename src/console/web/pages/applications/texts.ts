import type { ApplicationCode } from "../../../../admin/applications/finding.ts";
import type { RefusalKind } from "../../../../admin/applications/refusals.ts";
import type { RebalanceCause } from "../../../../kafka/protocol/group-activity/types.ts";
import { someOf } from "../../../../lib/text/wording.ts";
import { messages, plural } from "../../ui/index.ts";

/** The findings' own messages are in English, and need no summary there. */
const NO_SUMMARIES: Readonly<Partial<Record<ApplicationCode, string>>> = {};

const NO_HISTORY = "Apache Kafka keeps no history of them.";
const NO_HISTORY_ZH = "Apache Kafka 不保留这些历史。";

const brokers = (ids: readonly number[]): string => `${ids.length === 1 ? "broker" : "brokers"} ${ids.join(", ")}`;

export const useApplicationText = messages({
  en: {
    title: "Applications",
    findings: "Findings about applications",
    needAttention: (count: number) => `${plural(count, "finding")} about applications`,
    noFindings: "No findings about applications",
    checked: "Checks rebalances, stuck consumers, uneven writes, refused writes and failing logins.",
    checking: "Checking applications…",
    notChecked: "Applications could not be checked:",
    partlyChecked: "Applications could not be fully checked",
    gaps: {
      noHistory: (ids: readonly number[]) =>
        `Rebalances, stuck consumers, uneven writes, refused writes and failing logins are not reported for ${brokers(ids)}. ` +
        `${NO_HISTORY} The pages of groups and topics show what can be observed.`,
      noRefusalHistory: (ids: readonly number[]) =>
        `Refused writes cannot be observed on ${brokers(ids)}. ${NO_HISTORY}`,
      undecided: (groups: readonly string[]) =>
        `We cannot tell yet whether ${groups.length === 1 ? "group" : "groups"} ${someOf(groups)} ` +
        `${groups.length === 1 ? "is" : "are"} stuck. ` +
        "A coordinator first needs to see a group's usual commits, and it starts again when it restarts or moves.",
      lacksResponses: "Not every broker responded in time.",
      silent: (ids: readonly number[]) => `There was no response from ${brokers(ids)}.`,
      groups: (count: number) => `Groups left out: ${count.toLocaleString("en")}. Each group's page checks that group.`,
      topics: (count: number) => `Topics left out: ${count.toLocaleString("en")}. Each topic's page checks that topic.`,
    },
    shares: "Recent writes",
    sharesWithin: (window: string) => `In the last ${window}`,
    sharesMeasured: (window: string) => `Over ${window}, which is too short for a finding`,
    share: "Share",
    keys: "Frequent keys",
    showKeys: "Show",
    frequentKeys: (partition: string) => `Most frequent keys of ${partition}`,
    keySample: (records: number, keys: number) =>
      `A sample of the newest ${plural(records, "record")} has ${plural(keys, "different key")}.`,
    refusals: "Refused writes",
    noRefusals: "No write has been refused lately.",
    requests: "Requests",
    last: "Last",
    ago: (age: string) => `${age} ago`,
    refusalKinds: {
      "too-large": "Too large",
      "not-authorized": "Not authorized",
      "unknown-topic": "Unknown topic",
      "too-few-replicas": "Too few replicas",
      fenced: "Fenced",
      throttled: "Throttled",
    } satisfies Record<RefusalKind, string>,
    cures: {
      "too-large":
        "Send smaller records or batches, or raise the topic's max.message.bytes. A batch must also fit in segment.bytes.",
      "not-authorized": "Let the application log in as the right user, or give that user the producer's ACLs.",
      "unknown-topic": "Correct the topic's name in the application, or create the topic.",
      "too-few-replicas": "Bring the missing replicas back. The Overview names the brokers that are down or full.",
      fenced:
        "Give each running instance its own transactional.id, and end transactions within transaction.timeout.ms.",
      throttled: "Send less, compress the records, or raise the client's quota.",
    } satisfies Record<RefusalKind, string>,
    showAll: (count: number) => `Show all ${count.toLocaleString("en")}`,
    codes: {
      "group-rebalancing": "Keeps rebalancing",
      "partition-stuck": "Stuck",
      "partition-hot": "Uneven writes",
      "writes-refused": "Writes refused",
      "logins-failing": "Logins failing",
    } satisfies Record<ApplicationCode, string>,
    summaries: NO_SUMMARIES,
    pastSummary: "",
    group: (id: string) => `Group ${id}`,
    topic: (name: string) => `Topic ${name}`,
    openRecord: (partition: string, offset: number) => `Open the record at offset ${offset} of ${partition}`,
    showRecords: "Show the records",
    committedAt: (partition: string, offset: number) => `${partition}, committed offset ${offset}`,
    recordBefore: (offset: number) => `Just before (${offset})`,
    recordNext: (offset: number) => `Next (${offset})`,
    uncommitted: (partition: string, more: number) =>
      `The lag is unknown, because the group has never committed an offset in ${partition}` +
      `${more === 0 ? "" : ` and ${plural(more, "more partition")}`}.`,
    uncommittedMember: "Its member may have begun at the latest offset, or may hang or fail before its first commit.",
    uncommittedPast:
      "No member reads there now. An earlier one may have begun at the latest offset, or may have hung or failed. " +
      "To get past a record, choose Skip one record under Reset offsets.",
    firstRecords: (partition: string) => `Show the first records of ${partition}`,
    wasStuck: "Was stuck",
    oldestUnread: "Oldest unread",
    byTimestamp: "By its timestamp",
    noTimestamp: "No timestamp",
    unmoved: "Not moved for",
    since: (time: string) => `Since ${time}`,
    rebalances: "Rebalances",
    recentRebalances: (count: number, within: string) => `${plural(count, "rebalance")} in the last ${within}`,
    noRebalances: "The group's coordinator has seen no recent rebalance.",
    noGroupHistory: {
      unsupported: `This group's rebalances, and how long its offsets have stood still, cannot be observed. ${NO_HISTORY}`,
      unavailable: "The group's coordinator did not report its history.",
    },
    time: "Time",
    age: "Age",
    duration: "Duration",
    inProgress: "In progress",
    client: "Client",
    cause: "Cause",
    causes: {
      joined: "Joined",
      left: "Left",
      removed: "Removed by an administrator",
      "poll-interval": "Did not poll in time (max.poll.interval.ms)",
      "session-expired": "Its session expired",
      "rejoin-timeout": "Did not rejoin in time",
      subscription: "Changed its subscription",
      rejoined: "Asked for a rebalance",
      replaced: "Replaced a static member",
      topics: "The subscribed topics changed",
      other: "The coordinator needed a rebalance",
    } satisfies Record<RebalanceCause, string>,
  },
  zh: {
    title: "应用",
    findings: "应用的问题",
    needAttention: (count) => `应用有 ${count} 个问题`,
    noFindings: "未发现应用的问题",
    checked: "检查再均衡、卡住的消费者、写入倾斜、被拒绝的写入和失败的登录。",
    checking: "正在检查应用…",
    notChecked: "无法检查应用：",
    partlyChecked: "未能完整检查应用",
    gaps: {
      noHistory: (ids) =>
        `无法报告 broker ${ids.join("、")} 上的再均衡、消费卡住、写入倾斜、被拒绝的写入和失败的登录。${NO_HISTORY_ZH}消费者组和主题的页面会显示能观察到的内容。`,
      noRefusalHistory: (ids) => `无法得知 broker ${ids.join("、")} 拒绝了哪些写入。${NO_HISTORY_ZH}`,
      undecided: (groups) =>
        `暂时无法判断消费者组 ${groups[0]} ${groups.length === 1 ? "" : `等 ${groups.length} 个组`}是否卡住。协调者需要先观察到该组平时的提交，而它在重启或迁移后会重新开始观察。`,
      lacksResponses: "部分 broker 未及时响应。",
      silent: (ids) => `Broker ${ids.join("、")} 没有响应。`,
      groups: (count) => `有 ${count} 个消费者组未检查。打开某个组的页面即可检查该组。`,
      topics: (count) => `有 ${count} 个主题未检查。打开某个主题的页面即可检查该主题。`,
    },
    shares: "近期写入",
    sharesWithin: (window) => `最近 ${window}`,
    sharesMeasured: (window) => `仅测量了 ${window}，不足以判断是否倾斜`,
    share: "占比",
    keys: "常见的键",
    showKeys: "查看",
    frequentKeys: (partition) => `${partition} 中最常见的键`,
    keySample: (records, keys) => `抽样最新的 ${records} 条记录，其中有 ${keys} 个不同的键。`,
    refusals: "被拒绝的写入",
    noRefusals: "近期没有写入被拒绝。",
    requests: "请求数",
    last: "最近一次",
    ago: (age) => `${age}前`,
    refusalKinds: {
      "too-large": "记录过大",
      "not-authorized": "没有权限",
      "unknown-topic": "主题不存在",
      "too-few-replicas": "同步副本不足",
      fenced: "生产者被隔离",
      throttled: "被限流",
    },
    cures: {
      "too-large": "请减小记录或批次，或调高主题的 max.message.bytes。批次也不能超过 segment.bytes。",
      "not-authorized": "请让应用以正确的用户登录，或为该用户添加生产者的 ACL。",
      "unknown-topic": "请更正应用中的主题名称，或创建该主题。",
      "too-few-replicas": "请恢复缺失的副本。概览页会指出已停止或磁盘已满的 broker。",
      fenced: "请为每个运行中的实例设置各自的 transactional.id，并在 transaction.timeout.ms 之内结束事务。",
      throttled: "请减少发送量、压缩记录，或调高该客户端的配额。",
    },
    showAll: (count) => `显示全部 ${count} 个`,
    codes: {
      "group-rebalancing": "频繁再均衡",
      "partition-stuck": "消费卡住",
      "partition-hot": "写入倾斜",
      "writes-refused": "写入被拒绝",
      "logins-failing": "登录失败",
    },
    summaries: {
      "group-rebalancing": "该组反复再均衡，每次都会打断消费。请根据再均衡的原因调整客户端配置，或查明它为何重启。",
      "partition-stuck":
        "有记录在等待，该成员却在所有分区都不再前进。请在客户端日志中查找挂起的调用或反复的重试。Broker 无法得知它正在处理哪条记录：通常在已提交的偏移量处或稍后，librdkafka 默认则是前一条。",
      "partition-hot": "近期的写入大多落在一个分区，它的消费者会比其他消费者慢。请查看最常见的键。",
      "writes-refused": "Broker 拒绝或限制了客户端的写入，这些写入可能失败或变慢。",
      "logins-failing":
        "客户端持续登录失败，因此无法读写。请检查它们的用户名、密码、认证机制和证书，尤其是在修改密码之后。",
    } satisfies Record<ApplicationCode, string>,
    pastSummary: "该成员曾经卡住，此后该组一直没有前进。请在客户端日志中查找它当时正在处理的记录。",
    group: (id) => `消费者组 ${id}`,
    topic: (name) => `主题 ${name}`,
    openRecord: (partition, offset) => `打开 ${partition} 中偏移量为 ${offset} 的记录`,
    showRecords: "显示记录",
    committedAt: (partition, offset) => `${partition}，已提交的偏移量 ${offset}`,
    recordBefore: (offset) => `前一条（${offset}）`,
    recordNext: (offset) => `下一条（${offset}）`,
    uncommitted: (partition, more) =>
      `积压未知，因为该组从未在 ${partition}${more === 0 ? " " : ` 和另外 ${more} 个分区`}中提交过偏移量。`,
    uncommittedMember: "它的成员可能是从最新的偏移量开始的，也可能在首次提交之前就挂起或失败了。",
    uncommittedPast:
      "现在没有成员读取那里。之前的成员可能是从最新的偏移量开始的，也可能曾经挂起或失败。要越过某条记录，请在“重置偏移量”中选择“跳过一条记录”。",
    firstRecords: (partition) => `查看 ${partition} 最早的记录`,
    wasStuck: "曾经卡住",
    oldestUnread: "最早的未读记录",
    byTimestamp: "按记录的时间戳计算",
    noTimestamp: "没有时间戳",
    unmoved: "停滞时长",
    since: (time) => `自 ${time} 起`,
    rebalances: "再均衡",
    recentRebalances: (count, within) => `最近 ${within}内再均衡 ${count} 次`,
    noRebalances: "该组的协调者近期没有见到再均衡。",
    noGroupHistory: {
      unsupported: `无法得知该组的再均衡情况和偏移量的停滞时长。${NO_HISTORY_ZH}`,
      unavailable: "该组的协调者没有返回历史记录。",
    },
    time: "时间",
    age: "距今",
    duration: "耗时",
    inProgress: "进行中",
    client: "客户端",
    cause: "原因",
    causes: {
      joined: "加入",
      left: "离开",
      removed: "被管理员移除",
      "poll-interval": "未及时 poll（max.poll.interval.ms）",
      "session-expired": "会话超时",
      "rejoin-timeout": "未及时重新加入",
      subscription: "更改了订阅",
      rejoined: "请求再均衡",
      replaced: "替换了静态成员",
      topics: "订阅的主题有变化",
      other: "协调者发起再均衡",
    },
  },
});
