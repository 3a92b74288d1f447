export type PassOutcome =
  | {
      readonly kind: "cleaned";
      /** Keys are now unique below this offset. */
      readonly endOffset: number;
      /** Size of the cleaned segments before the pass. */
      readonly bytesBefore: number;
      readonly bytesAfter: number;
    }
  /** The log was truncated, abandoned or reconfigured, or an abort was requested. The checkpoint does not move. */
  | { readonly kind: "aborted" }
  /** The disk has no room for the copy of a segment. */
  | { readonly kind: "noRoom" }
  | {
      readonly kind: "uncleanable";
      readonly problem: string;
      /** The base offset of the segment, if its stored bytes are damaged and another replica may have them intact. */
      readonly damagedSegment?: number;
    };

/** Thrown to end a pass from inside its nested loops. */
export class PassEnded extends Error {
  override readonly name = "PassEnded";
  readonly outcome: PassOutcome;

  constructor(outcome: PassOutcome) {
    super(outcome.kind);
    this.outcome = outcome;
  }
}

export function uncleanable(problem: string): PassEnded {
  return new PassEnded({ kind: "uncleanable", problem });
}
