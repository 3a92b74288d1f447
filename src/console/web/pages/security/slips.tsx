import type { ReactNode } from "react";
import { SLIP_ADVICE } from "../../../../admin/rules/slip-advice.ts";
import type { PlacedSlip, Slip, SlipKind } from "../../../../admin/rules/slips.ts";
import { Badge, messages } from "../../ui/index.ts";

const ZH_ADVICE: Readonly<Record<SlipKind, (slip: Slip) => string>> = {
  spelling: ({ meant }) => `请写成 ${meant}`,
  invisible: ({ meant }) => `其中含有不可见字符或全角字符，请写成 ${meant}`,
  subject: ({ meant }) => `broker 对证书主体名称有自己的写法，请写成 ${meant}`,
  attribute: () => "broker 会把 serialNumber 等属性写成数字和字节，请从其日志的“Denied an operation”行中复制主体",
  subjectPart: () => "这只是证书主体名称的一部分，请填写完整的名称",
  several: () => "它会被当作一个名称，请分别填写每个名称",
  empty: () => "请填写名称",
  pattern: () => "名称中的 * 不是通配符，请填写完整的名称",
  prefix: ({ meant }) => `名称中的 * 不是通配符，请填写 ${meant} 并将其作为前缀`,
  prefixOfAll: () => "* 只有作为名称时才表示全部，作为前缀时不是",
  default: () => "配额没有通配符，请设置默认值",
  topicName: () => "主题名称最多 249 个字符，只能包含英文字母、数字、点、下划线和连字符",
  address: () => "主机必须是 IP 地址或 *",
  operation: ({ meant, resourceType }) => `${resourceType} 没有此操作，请使用 ${meant} 或 All`,
};

const useText = messages({
  en: {
    nobody: "Matches nobody",
    nothing: "Matches nothing",
    wouldMatch: (isClient: boolean) => `This would match ${isClient ? "nobody" : "nothing"}. `,
    advice: (slip: Slip) => `${SLIP_ADVICE[slip.kind](slip).replace(/^./, (first) => first.toUpperCase())}.`,
  },
  zh: {
    nobody: "不匹配任何人",
    nothing: "不匹配任何资源",
    wouldMatch: (isClient) => `这样写不会匹配任何${isClient ? "人" : "资源"}。`,
    advice: (slip) => `${ZH_ADVICE[slip.kind](slip)}。`,
  },
});

/** For the error of a field. */
export function useSlipError(): (slip: Slip | undefined, of?: "client" | "resource") => string | undefined {
  const t = useText();
  return (slip, of = "client") => slip && t.wouldMatch(of === "client") + t.advice(slip);
}

/** Marks a stored rule that has no effect. */
export function SlipBadge({ slip }: { readonly slip: PlacedSlip | undefined }): ReactNode {
  const t = useText();
  return (
    slip && (
      <Badge tone="warn" title={t.advice(slip)}>
        {slip.field === "name" || slip.field === "operation" ? t.nothing : t.nobody}
      </Badge>
    )
  );
}
