import type { ClassicGroup } from "./classic-group.ts";
import type { ConsumerGroup } from "./consumer/consumer-group.ts";
import type { GroupHome } from "./group-base.ts";
import type { ShareGroup } from "./share/share-group.ts";

/** `kind` is the group's type in ListGroups. Code that differs between the kinds switches on it exhaustively. */
export type Group = ClassicGroup | ConsumerGroup | ShareGroup;

export type GroupsPartition = GroupHome<Group>;
