import { messages } from "../../ui/index.ts";

/** The terms of the consumer group protocol. */
export const useProtocolText = messages({
  en: { type: "Type", epochs: "Group / assignment epoch", epoch: "Epoch", target: "Target assignment" },
  zh: { type: "类型", epochs: "组纪元 / 分配纪元", epoch: "纪元", target: "目标分配" },
});

export const useShareText = messages({
  en: {
    label: "Share group",
    startOffset: "Start offset",
    redeliveries: "Redeliveries",
    resetWarning: "The group will get every record from the new offset on, even one that it has accepted or rejected.",
    deleteWarning:
      "The group's start offsets and acknowledgements are deleted. Its consumers will start from the group's share.auto.offset.reset.",
  },
  zh: {
    label: "共享组",
    startOffset: "起始偏移量",
    redeliveries: "重新投递次数",
    resetWarning: "此组将收到从新偏移量开始的所有记录，包括已接受或已拒绝的记录。",
    deleteWarning: "此组的起始偏移量和确认状态将被删除。其消费者将按该组的 share.auto.offset.reset 重新开始。",
  },
});
