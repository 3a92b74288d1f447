import { messages } from "../../ui/index.ts";

/** The terms of the consumer group protocol. */
export const useProtocolText = messages({
  en: { type: "Type", epochs: "Group / assignment epoch", epoch: "Epoch", target: "Target assignment" },
  zh: { type: "类型", epochs: "组纪元 / 分配纪元", epoch: "纪元", target: "目标分配" },
});
