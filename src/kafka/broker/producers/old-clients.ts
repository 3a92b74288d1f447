import { ErrorCode } from "../../protocol/error-codes.ts";

/** Clients that predate PRODUCER_FENCED (KIP-588) get INVALID_PRODUCER_EPOCH. */
export function fencedFor(isKnown: boolean, error: ErrorCode): ErrorCode {
  return error === ErrorCode.PRODUCER_FENCED && !isKnown ? ErrorCode.INVALID_PRODUCER_EPOCH : error;
}

/** Clients that predate TRANSACTION_ABORTABLE (KIP-890) get INVALID_TXN_STATE. */
export function abortableFor(isKnown: boolean, error: ErrorCode): ErrorCode {
  return error === ErrorCode.TRANSACTION_ABORTABLE && !isKnown ? ErrorCode.INVALID_TXN_STATE : error;
}
