import type { ReactNode } from "react";
import { Badge, useApi } from "../../ui/index.ts";
import { useOverviewText } from "./overview-texts.ts";
import { Pulse, SLOW } from "./parts.tsx";

/** Shows nothing unless the cluster follows another. The findings have its problems. */
export function Standby(): ReactNode {
  const t = useOverviewText().standby;
  const standby = useApi("GET /findings", {}, SLOW).data?.standby;
  if (standby?.state !== "following") return null;
  const { source, lagMs, overdue, followerGone, doubt, problems } = standby;
  const toneInTime = lagMs === null ? "neutral" : "good";
  return (
    <section className="card backups" aria-label={t.title}>
      <div className="row">
        <Pulse tone={overdue || problems.length > 0 ? "warn" : toneInTime} />
        <span>{t.title}</span>
        <strong>{lagMs === null ? t.firstCopy : t.behind(Math.round(lagMs / 1000))}</strong>
        {followerGone && <Badge tone="warn">{t.followerGone}</Badge>}
        {problems.length > 0 && <Badge tone="warn">{t.problems}</Badge>}
        {doubt !== null && <Badge tone="warn">{t.split}</Badge>}
      </div>
      <span className="quiet">{t.follows(source)}</span>
    </section>
  );
}
