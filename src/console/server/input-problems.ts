import type { z } from "zod";

/** What is wrong with a request's input, in words that a form can show. */

const EN = {
  missing: "must be given",
  empty: "must not be empty",
  atLeast: (limit: string) => `must be at least ${limit}`,
  atMost: (limit: string) => `must be at most ${limit}`,
  tooLong: (limit: string) => `may have at most ${limit} characters`,
  tooMany: (limit: string) => `may have at most ${limit} entries`,
  oneOf: (values: string) => `must be one of ${values}`,
  unknown: (names: string) => `has no field ${names}`,
  wholeNumber: "must be a whole number",
  ofType: (type: string) => `must be a JSON ${type}`,
  invalid: "is not valid",
  topicName: "must have 1 to 249 letters, digits, dots, underscores and hyphens",
  host: "must be an IP address or *",
  dataFormat: "must name a format, or be one that POST /api/schema-files/check has returned",
};

const ZH: typeof EN = {
  missing: "必须填写",
  empty: "不能为空",
  atLeast: (limit) => `不能小于 ${limit}`,
  atMost: (limit) => `不能大于 ${limit}`,
  tooLong: (limit) => `最多 ${limit} 个字符`,
  tooMany: (limit) => `最多 ${limit} 项`,
  oneOf: (values) => `必须是以下之一：${values}`,
  unknown: (names) => `没有字段 ${names}`,
  wholeNumber: "必须是整数",
  ofType: (type) => `必须是 JSON 的 ${type} 类型`,
  invalid: "无效",
  topicName: "须由 1 至 249 个字母、数字、点、下划线或连字符组成",
  host: "必须是 IP 地址或 *",
  dataFormat: "必须是格式的名称，或 POST /api/schema-files/check 返回的格式",
};

/** The fields that a user types in. */
const ZH_FIELDS: Readonly<Record<string, string>> = {
  topic: "主题",
  partition: "分区",
  partitions: "分区数",
  replicationFactor: "副本因子",
  settings: "配置",
  at: "起始位置",
  offset: "偏移量",
  limit: "记录数",
  filter: "筛选",
  search: "搜索",
  key: "键",
  value: "值",
  headers: "消息头",
  group: "消费者组",
  user: "用户",
  password: "密码",
  principal: "主体",
  host: "主机",
  name: "名称",
  resources: "资源",
  entity: "适用对象",
  path: "路径",
};

const OWN_RULES = ["topicName", "host", "dataFormat"] as const;

/** The options of a check whose failure has a sentence of its own. */
export function ownRule(rule: (typeof OWN_RULES)[number]): { readonly error: string } {
  return { error: rule };
}

/** The issue must come from a parse with `reportInput`. */
export function problemText(issue: z.core.$ZodIssue, acceptedLanguage: string): string {
  const field = issue.path.join(".") || "input";
  if (!acceptedLanguage.startsWith("zh")) return `${field} ${ruleText(issue, EN)}`;
  const [first = "input"] = issue.path;
  const name = Object.hasOwn(ZH_FIELDS, first) ? ZH_FIELDS[String(first)] : field;
  return `${name}：${ruleText(issue, ZH)}`;
}

function ruleText(issue: z.core.$ZodIssue, words: typeof EN): string {
  const own = OWN_RULES.find((rule) => rule === issue.message);
  if (own !== undefined) return words[own];
  if (issue.input === undefined) return words.missing;
  if (issue.code === "too_small") {
    const hasLength = issue.origin === "string" || issue.origin === "array";
    return hasLength ? words.empty : words.atLeast(issue.minimum.toLocaleString("en"));
  }
  if (issue.code === "too_big") {
    const limit = issue.maximum.toLocaleString("en");
    if (issue.origin === "string") return words.tooLong(limit);
    return issue.origin === "array" ? words.tooMany(limit) : words.atMost(limit);
  }
  if (issue.code === "invalid_value") return words.oneOf(issue.values.join(", "));
  if (issue.code === "unrecognized_keys") return words.unknown(issue.keys.join(", "));
  if (issue.code !== "invalid_type") return words.invalid;
  return issue.expected === "int" ? words.wholeNumber : words.ofType(issue.expected.replace("record", "object"));
}
