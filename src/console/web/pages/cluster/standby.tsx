import type { ReactNode } from "react";
import type { StandbyLag } from "../../../../admin/health/standby-lag.ts";
import { Badge, useApi } from "../../ui/index.ts";
import { useOverviewText } from "./overview-texts.ts";
import { Pulse, SLOW } from "./parts.tsx";

/** Shows nothing unless the cluster follows another. The findings have its problems. */
export function Standby(): ReactNode {
  const standbys = useApi("GET /findings", {}, SLOW).data?.standbys ?? [];
  return standbys.filter(({ state }) => state === "following").map((one) => <StandbyCard key={one.id} standby={one} />);
}

function StandbyCard({ standby }: { readonly standby: StandbyLag }): ReactNode {
  const t = useOverviewText().standby;
  const { source, topics, lagMs, overdue, followerGone, doubt, problems } = standby;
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
      <span className="quiet">{topics === null ? t.follows(source) : t.moves(source, topics.join(", "))}</span>
    </section>
  );
}
