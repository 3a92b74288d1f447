import { messages } from "../../ui/index.ts";

/** The words that the Overview, Brokers and ZooKeeper pages share. */

const en = {
  broker: (id: number) => `Broker ${id}`,
  member: (id: number | string) => `Member ${id}`,
  controller: "Controller",
  brokerStates: { up: "Up", unreachable: "Not responding", joining: "Joining", down: "Down" },
  roles: {
    leader: "Leader",
    follower: "Follower",
    observer: "Observer",
    standalone: "Standalone",
    electing: "No quorum",
    silent: "Not responding",
    down: "Down",
  },
  leaders: "Leaders",
  replicas: "Replicas",
  size: "Size",
  partition: "Partition",
  address: "Address",
  state: "State",
  none: "None",
  noMatch: "Nothing matches the filter",
};

const zh: typeof en = {
  broker: (id) => `Broker ${id}`,
  member: (id) => `成员 ${id}`,
  controller: "控制器",
  brokerStates: { up: "运行中", unreachable: "无响应", joining: "正在加入", down: "已停止" },
  roles: {
    leader: "Leader",
    follower: "Follower",
    observer: "Observer",
    standalone: "单机",
    electing: "未达法定人数",
    silent: "无响应",
    down: "已停止",
  },
  leaders: "Leader 数",
  replicas: "副本数",
  size: "大小",
  partition: "分区",
  address: "地址",
  state: "状态",
  none: "无",
  noMatch: "没有符合筛选条件的项",
};

export const useClusterText = messages({ en, zh });
