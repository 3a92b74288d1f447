import type { ReactNode } from "react";
import { language } from "./preferences.ts";

/** The server's own sentences. A Chinese page has said the same in its words, and folds them away. */
export function InEnglish({ children }: { readonly children: ReactNode }): ReactNode {
  if (language.use() === "en") return children;
  return (
    <details className="in-english">
      <summary>详情（英文）</summary>
      <div lang="en">{children}</div>
    </details>
  );
}
