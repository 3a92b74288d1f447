import { language } from "./preferences.ts";

/** Returns a hook that gives the messages in the user's language. A message is a string, or a function for one. */
export function messages<T>(all: { readonly en: T; readonly zh: NoInfer<T> }): () => T {
  return () => all[language.use()];
}

/** For English messages: `plural(2, "topic")` is "2 topics". */
export function plural(count: number, one: string, many = `${one}s`): string {
  return `${count.toLocaleString("en")} ${count === 1 ? one : many}`;
}

export const useCommonText = messages({
  en: {
    cancel: "Cancel",
    close: "Close",
    copy: "Copy",
    copied: "Copied",
    retry: "Try again",
    loading: "Loading…",
    failed: "This could not be loaded",
    denied: "Not authorized",
    mayBeHidden: "Only what the console's user may describe is listed.",
    stale: "These figures are out of date:",
    nothing: "Nothing to show",
    collecting: "Collecting samples…",
    readOnly: "This console is read-only",
    breadcrumbs: "Breadcrumbs",
    typeToConfirm: (name: string) => `Type ${name} to confirm`,
    offline: "The console's server does not respond. Check that it still runs.",
    late: "The cluster is slow to respond.",
    mayBeDone: "The change may have been made. Check before you try again.",
    notStarted: "The browser has not started the download. Check that it allows downloads from this address.",
    fillIn: (field: string) => `${field}: fill this in.`,
    atLeast: (field: string, limit: string) => `${field}: enter at least ${limit}.`,
    atMost: (field: string, limit: string) => `${field}: enter at most ${limit}.`,
    wholeNumber: (field: string) => `${field}: enter a whole number.`,
    number: (field: string) => `${field}: enter a number.`,
  },
  zh: {
    cancel: "取消",
    close: "关闭",
    copy: "复制",
    copied: "已复制",
    retry: "重试",
    loading: "正在加载…",
    failed: "加载失败",
    denied: "没有权限",
    mayBeHidden: "这里只列出控制台的用户有权查看的内容。",
    stale: "当前数据已过期：",
    nothing: "暂无内容",
    collecting: "正在采集数据…",
    readOnly: "此控制台为只读模式",
    breadcrumbs: "当前位置",
    typeToConfirm: (name) => `输入 ${name} 以确认`,
    offline: "控制台服务没有响应，请检查它是否仍在运行。",
    late: "集群响应缓慢。",
    mayBeDone: "此更改可能已经生效。重试之前请先确认。",
    notStarted: "浏览器没有开始下载。请检查它是否允许从此地址下载。",
    fillIn: (field) => `${field}：请填写此项。`,
    atLeast: (field, limit) => `${field}：不能小于 ${limit}。`,
    atMost: (field, limit) => `${field}：不能大于 ${limit}。`,
    wholeNumber: (field) => `${field}：请输入整数。`,
    number: (field) => `${field}：请输入数字。`,
  },
});

export const usePageNames = messages({
  en: {
    overview: "Overview",
    brokers: "Brokers",
    zookeeper: "ZooKeeper",
    topics: "Topics",
    records: "Records",
    schemas: "Schemas",
    groups: "Groups",
    transactions: "Transactions",
    users: "Users",
    acls: "ACLs",
    quotas: "Quotas",
  },
  zh: {
    overview: "概览",
    brokers: "Broker",
    zookeeper: "ZooKeeper",
    topics: "主题",
    records: "记录",
    schemas: "Schema",
    groups: "消费者组",
    transactions: "事务",
    users: "用户",
    acls: "ACL",
    quotas: "配额",
  },
});
