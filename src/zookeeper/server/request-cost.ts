import { WORK_KINDS } from "../../host/scheduler/work-kinds.ts";
import { OpCode } from "../protocol/op-codes.ts";
import { pathRecord } from "../protocol/records.ts";
import { STATS_NAME } from "../tree/quota.ts";
import type { DataTree } from "../tree/tree.ts";

/** Estimates the work of requests, in units of copying one byte. */

export const TURN_COST = WORK_KINDS.awaitingCommit.costEach;
/** What is read from one connection in a turn. It is less, because many connections may be busy in the same turn. */
export const READ_COST = TURN_COST / 32;

const REQUEST_COST = 1024;
/** For each byte of a request that is a list of small items. */
const LIST_BYTE_COST = 32;
/** For each child or ACL entry of a response. */
const ITEM_COST = 64;
const STATS_NAME_BYTES = Buffer.from(STATS_NAME);

/** Without the response. A request whose work depends on the size of the tree takes a whole turn. */
export function requestCost(type: number, body: Buffer): number {
  switch (type) {
    case OpCode.getAllChildrenNumber:
    case OpCode.getEphemerals:
    case OpCode.multiRead:
      return TURN_COST;
    case OpCode.setWatches:
    case OpCode.setWatches2:
      return REQUEST_COST + LIST_BYTE_COST * body.length;
    case OpCode.multi:
      return mayCountSubtree(body) ? TURN_COST : REQUEST_COST + LIST_BYTE_COST * body.length;
    case OpCode.create:
    case OpCode.create2:
    case OpCode.createContainer:
    case OpCode.createTTL:
      return mayCountSubtree(body) ? TURN_COST : REQUEST_COST + body.length;
    default:
      return REQUEST_COST + body.length;
  }
}

/** The response to a read that has to wait, judged by the tree as it is now. */
export function responseCost(type: number, body: Buffer, tree: DataTree): number {
  const isListing = type === OpCode.getChildren || type === OpCode.getChildren2;
  if (!isListing && type !== OpCode.getData && type !== OpCode.getACL) return 0;
  const path = pathRecord.decode(body)?.path;
  const node = path === undefined ? undefined : tree.find(path);
  if (node === undefined) return 0;
  if (type === OpCode.getData) return node.data?.length ?? 0;
  return ITEM_COST * (isListing ? node.childCount : node.acl.entries.length);
}

/** Creating a quota's stats znode counts the subtree. */
function mayCountSubtree(body: Buffer): boolean {
  return body.includes(STATS_NAME_BYTES);
}
