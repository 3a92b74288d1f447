import { messages } from "../../ui/index.ts";

const UNTRANSLATED = {
  gbk: "GBK",
  latin1: "Latin-1",
  hex: "Hex",
  integer: "Integer",
  long: "Long",
  double: "Double",
  uuid: "UUID",
  uuid16: "UUID16",
};

export const useFormatText = messages({
  en: {
    names: { auto: "Automatic", text: "Text", ...UNTRANSLATED },
    readPartAs: { key: "Read keys as", value: "Read values as" },
    chooseFile: "Schema file…",
    files: "Schema files",
    filesHint: "One .avsc or .proto file, together with the files that it needs.",
    avroType: "Avro type",
    outermostType: "The one that no other file uses",
    filesTooLarge: "The files may have 1 MiB together.",
    use: "Use this schema",
    notRemembered: "The browser's storage is full or blocked, so this choice will not be remembered.",
    guess: "guess",
    guessed: (id: number) =>
      `This is a guess: schema ${id} is not registered for this topic. If it looks wrong, choose a format above the list.`,
    mayBeLong: "Eight bytes may be a Java Long. You can choose that format above the list.",
    misfit: (format: string) => `Could not be read as ${format}:`,
    partial: "partial",
    unknownFields: (fields: string) =>
      `These fields are not shown, because the schema lacks them or gives them another type: ${fields}. ` +
      "Check the schema and its message. A copy is edited as hex, which keeps them.",
    nonUtf8Fields: (fields: string) =>
      `These strings are not UTF-8, so some of their bytes are shown as U+FFFD: ${fields}. A copy is edited as hex, which keeps them.`,
    schemaFlaw: "The schema has a mistake:",
    framingOf: { key: "Framing of keys", value: "Framing of values" },
    framingNames: { registry: "Registry", "single-object": "Single object", plain: "Plain", container: "Container" },
    possibleFramings: (names: string[]) =>
      `This is a guess: the data fits the framings ${names.join(" and ")}, and is read as the first. Choose the right one above the list.`,
    framings: {
      "single-object": "Stored in Avro's single-object encoding.",
      container: "Stored as an Avro container, and read with the schema in it.",
      uuid16: "Stored as 16 bytes.",
      gb18030: "Stored in GB 18030, which extends GBK.",
    },
    copy: "Edit as new record",
    tooLargeToCopy: "This record is too large for the form. Download it instead.",
    ownSchema: (id: number) =>
      `Encoded with schema ${id}, as the original record is. "Start over" takes the latest one.`,
    startOver: "Start over",
    readAs: (time: string) => `Read as ${time}.`,
    whichZone: (utc: string, local: string) => `This has no zone. Write ${utc} for UTC, or ${local} for your time.`,
    noZone: "A time without a zone is UTC.",
    future: "This time is in the future, so every record before it is skipped.",
    badTime: "Enter a time such as 2026-01-31 20:00:00 +08:00, epoch milliseconds, or an age such as 10m.",
  },
  zh: {
    names: { auto: "自动", text: "文本", ...UNTRANSLATED },
    readPartAs: { key: "键的读取格式", value: "值的读取格式" },
    chooseFile: "Schema 文件…",
    files: "Schema 文件",
    filesHint: "一个 .avsc 或 .proto 文件，以及它依赖的文件。",
    avroType: "Avro 类型",
    outermostType: "未被其他文件引用的类型",
    filesTooLarge: "文件总大小不能超过 1 MiB。",
    use: "使用此 Schema",
    notRemembered: "浏览器存储已满或被禁用，因此不会记住此选择。",
    guess: "推测",
    guessed: (id) => `这是推测的结果：Schema ${id} 并未注册到此主题。如果内容不对，请在列表上方选择格式。`,
    mayBeLong: "8 个字节可能是 Java 的 Long。可以在列表上方选择该格式。",
    misfit: (format) => `无法按 ${format} 读取：`,
    partial: "不完整",
    unknownFields: (fields) =>
      `以下字段未显示，因为 Schema 中没有它们，或类型不同：${fields}。请检查 Schema 及所选消息。副本以十六进制编辑，因此会保留这些字段。`,
    nonUtf8Fields: (fields) =>
      `以下字符串不是 UTF-8，因此部分字节显示为 U+FFFD：${fields}。副本以十六进制编辑，因此会保留这些字节。`,
    schemaFlaw: "Schema 有误：",
    framingOf: { key: "键的封装方式", value: "值的封装方式" },
    framingNames: { registry: "带 Schema ID", "single-object": "单对象", plain: "无封装", container: "容器" },
    possibleFramings: (names) =>
      `这是推测的结果：数据同时符合“${names.join("”和“")}”两种封装方式，目前按前者读取。请在列表上方选择正确的封装方式。`,
    framings: {
      "single-object": "以 Avro 单对象编码存储。",
      container: "以 Avro 容器存储，并按其中的 Schema 读取。",
      uuid16: "以 16 个字节存储。",
      gb18030: "以 GB 18030（GBK 的扩展）存储。",
    },
    copy: "编辑为新记录",
    tooLargeToCopy: "此记录太大，无法填入表单。请改为下载。",
    ownSchema: (id) => `与原记录一样使用 Schema ${id} 编码。“重新填写”会改用最新版本。`,
    startOver: "重新填写",
    readAs: (time) => `已解析为 ${time}。`,
    whichZone: (utc, local) => `没有写时区。UTC 请写 ${utc}，本地时间请写 ${local}。`,
    noZone: "不带时区的时间按 UTC 处理。",
    future: "此时间在未来，在它之前的所有记录都会被跳过。",
    badTime: "请输入时间（如 2026-01-31 20:00:00 +08:00）、毫秒时间戳，或距今的时长（如 10m）。",
  },
});
