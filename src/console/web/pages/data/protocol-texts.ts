import { messages } from "../../ui/index.ts";

/** The terms of the consumer group protocol. */
export const useProtocolText = messages({
  en: {
    type: "Type",
    epochs: "Group / assignment epoch",
    epoch: "Epoch",
    target: "Target assignment",
    own: "This group",
  },
  zh: { type: "类型", epochs: "组纪元 / 分配纪元", epoch: "纪元", target: "目标分配", own: "本组" },
});

export const useShareText = messages({
  en: {
    label: "Share group",
    startOffset: "Start offset",
    redeliveries: "Redeliveries",
    dropped: "Dropped",
    deadLetters: (count: string) => `Dead letters: ${count}`,
    deadLetterTopic: "Dropped jobs go to the dead-letter topic",
    noDeadLetterTopic:
      "This group has dropped jobs that were rejected or reached the delivery limit. " +
      "To keep such jobs, set errors.deadletterqueue.topic.name below.",
    unusable: (topic: string) => `Dead letters cannot be written to ${topic}.`,
    featureOff: "Raise the cluster's feature share.version to 2.",
    oldBroker: "Some brokers run a release without dead letters. Finish the upgrade.",
    illegalName: "No topic can have this name.",
    prefix: (prefix: string) => `Its name must begin with "${prefix}".`,
    missing: "Create the topic with errors.deadletterqueue.group.enable=true.",
    notEnabled: "Set errors.deadletterqueue.group.enable=true on the topic.",
    compacted: "Set cleanup.policy=delete on the topic, because compaction refuses or removes dead letters.",
    droppedBy: "Dead letter of group",
    original: (partition: string, offset: number) => `Original record: ${partition}, offset ${offset}`,
    resetWarning: "The group will get every record from the new offset on, even one that it has accepted or rejected.",
    deleteWarning:
      "The group's start offsets and acknowledgements are deleted. Its consumers will start from the group's share.auto.offset.reset.",
  },
  zh: {
    label: "共享组",
    startOffset: "起始偏移量",
    redeliveries: "重新投递次数",
    dropped: "已丢弃",
    deadLetters: (count: string) => `死信：${count}`,
    deadLetterTopic: "被丢弃的任务会写入死信主题",
    noDeadLetterTopic:
      "此组丢弃了被拒绝或达到投递次数上限的任务。如需保留此类任务，请在下方设置 errors.deadletterqueue.topic.name。",
    unusable: (topic: string) => `无法向 ${topic} 写入死信。`,
    featureOff: "请将集群的 share.version 特性提升到 2。",
    oldBroker: "部分 broker 的版本不支持死信，请完成升级。",
    illegalName: "该名称不是合法的主题名。",
    prefix: (prefix: string) => `主题名必须以“${prefix}”开头。`,
    missing: "请创建该主题，并设置 errors.deadletterqueue.group.enable=true。",
    notEnabled: "请为该主题设置 errors.deadletterqueue.group.enable=true。",
    compacted: "请为该主题设置 cleanup.policy=delete，因为压实会拒绝或删除死信。",
    droppedBy: "死信，来自组",
    original: (partition: string, offset: number) => `原始记录：${partition}，偏移量 ${offset}`,
    resetWarning: "此组将收到从新偏移量开始的所有记录，包括已接受或已拒绝的记录。",
    deleteWarning: "此组的起始偏移量和确认状态将被删除。其消费者将按该组的 share.auto.offset.reset 重新开始。",
  },
});

export const useZooKeeperGroupText = messages({
  en: {
    title: "Groups in ZooKeeper",
    about: "This group keeps its offsets in ZooKeeper. The console cannot reset or delete it.",
    unchecked: "Groups that keep their offsets in ZooKeeper could not be checked.",
  },
  zh: {
    title: "ZooKeeper 中的消费者组",
    about: "此组把偏移量保存在 ZooKeeper 中。控制台无法重置或删除它。",
    unchecked: "无法查询把偏移量保存在 ZooKeeper 中的消费者组。",
  },
});
