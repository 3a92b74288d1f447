import type { ReactNode } from "react";
import type { LagView, ShareView } from "../../../views/groups.ts";
import { Badge, Button, useFormat } from "../../ui/index.ts";
import { Meter } from "./parts.tsx";
import { useText } from "./texts.ts";

export const LAG_EVERY_MS = 5000;
const FULL_BAR_LAG = 10_000_000;

export function Pager({
  offset,
  size,
  total,
  onChange,
}: {
  readonly offset: number;
  readonly size: number;
  readonly total: number;
  readonly onChange: (offset: number) => void;
}): ReactNode {
  const t = useText();
  const { number } = useFormat();
  if (offset === 0 && total <= size) return null;
  const end = Math.min(total, offset + size);
  return (
    <div className="data-bar">
      <Button disabled={offset === 0} onClick={() => onChange(offset - size)}>
        {t.groups.previous}
      </Button>
      <Button disabled={end === total} onClick={() => onChange(end)}>
        {t.groups.next}
      </Button>
      <span className="muted">{t.groups.page(number(Math.min(offset + 1, end)), number(end), number(total))}</span>
    </div>
  );
}

export function hasDropped({ dropped }: ShareView): boolean {
  return (dropped ?? 0) > 0;
}

export function GroupState({ state }: { readonly state: string }): ReactNode {
  return (
    <Badge tone={state === "Stable" ? "good" : /Rebalance$|^Assigning$|^Reconciling$/.test(state) ? "warn" : "neutral"}>
      {state}
    </Badge>
  );
}

/** `of` is undefined while it loads. */
export function LagText({ of }: { readonly of: LagView | undefined }): ReactNode {
  const [t, { number }] = [useText(), useFormat()];
  if (of === undefined || of.lagMax === null) return <span className="muted">{of === undefined ? "…" : "–"}</span>;
  if (of.lag !== null) return number(of.lag);
  return (
    <span className="data-unknown-lag" title={t.groups.lagUnknownWhy}>
      {t.groups.lagUnknownUpTo(number(of.lagMax))}
    </span>
  );
}

/** The bar has one logarithmic scale on all pages, so that a small lag looks small even where it is the largest. */
export function Lag({
  of,
  isStuck,
}: {
  readonly of: LagView | undefined;
  readonly isStuck?: boolean | undefined;
}): ReactNode {
  if (of?.lag === null && of.lagMax !== null) return <LagText of={of} />;
  return (
    <Meter fraction={Math.log1p(of?.lag ?? 0) / Math.log1p(FULL_BAR_LAG)} isAlarming={isStuck}>
      <LagText of={of} />
    </Meter>
  );
}
