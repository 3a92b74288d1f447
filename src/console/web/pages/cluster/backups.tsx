import type { ReactNode } from "react";
import { Badge, useApi, useFormat } from "../../ui/index.ts";
import { useOverviewText } from "./overview-texts.ts";
import { Pulse, SLOW } from "./parts.tsx";

/** Shows nothing unless the cluster expects scheduled backups. */
export function Backups(): ReactNode {
  const t = useOverviewText().backup;
  const format = useFormat();
  const backup = useApi("GET /findings", {}, SLOW).data?.backup;
  if (backup === undefined) return null;
  return (
    <section className="card backups" aria-label={t.title}>
      <Copy label={t.local} {...backup.local} />
      {backup.remote !== null && <Copy label={t.remote} {...backup.remote} />}
      {backup.wholeCut !== undefined && <Copy label={t.wholeCut} {...backup.wholeCut} />}
      <span className="quiet">{t.limit(format.duration(backup.maxAgeMs))}</span>
    </section>
  );
}

interface CopyProps {
  readonly label: string;
  readonly lastComplete: string | null;
  readonly overdue: boolean;
}

function Copy({ label, lastComplete, overdue }: CopyProps): ReactNode {
  const t = useOverviewText().backup;
  const format = useFormat();
  const atMs = lastComplete === null ? undefined : Date.parse(lastComplete);
  const toneInTime = atMs === undefined ? "neutral" : "good";
  return (
    <div className="row">
      <Pulse tone={overdue ? "warn" : toneInTime} />
      <span>{label}</span>
      {atMs === undefined ? (
        <strong>{t.none}</strong>
      ) : (
        <strong title={format.dateTime(atMs)}>{format.ago(atMs)}</strong>
      )}
      {overdue && <Badge tone="warn">{t.overdue}</Badge>}
    </div>
  );
}
