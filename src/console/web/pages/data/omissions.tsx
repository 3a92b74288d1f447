import type { ReactNode } from "react";
import type { Omissions } from "../../../views/records.ts";
import { Notice } from "../../ui/index.ts";
import { useText, type Text } from "./texts.ts";

export function omissionTexts({ undecoded, hidden = [], undated = [] }: Omissions, { records }: Text): string[] {
  const [first] = hidden;
  return [
    first && records.hidden(first.partition, first.from, hidden.length),
    undated.length > 0 ? records.undated(undated.join(", ")) : undefined,
    undecoded === undefined ? undefined : records.undecoded(undecoded),
  ].filter((text) => text !== undefined);
}

/** Says why a list lacks records. */
export function OmissionNotices({ of = {} }: { readonly of: Omissions | undefined }): ReactNode {
  return omissionTexts(of, useText()).map((text, index) => (
    <Notice key={index} tone="warn">
      {text}
    </Notice>
  ));
}
