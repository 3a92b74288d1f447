/** Re-exports the protocol types and constants that users of the client need, so they import nothing else. */
export { ErrorCode } from "../protocol/errors.ts";
export { toHex } from "../protocol/ids.ts";
export type { MultiOp, MultiResult } from "../protocol/multi.ts";
export { CreateFlag, EventType, OpCode } from "../protocol/op-codes.ts";
export type { Stat } from "../protocol/records.ts";
