import type { UseQueryResult } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import type { ApplicationFinding } from "../../../../admin/applications/finding.ts";
import type { ApplicationsResult } from "../../../monitor/application-checkup.ts";
import { Button, Card, ErrorText, useApi } from "../../ui/index.ts";
import { Pulse } from "../cluster/parts.tsx";
import { visible } from "../data/payload.ts";
import { FindingList } from "./finding-list.tsx";
import { useApplicationText } from "./texts.ts";

const REFRESH_MS = 5000;
/** More would push the nodes off the screen. */
const FIRST_SHOWN = 5;

export function useApplications(): UseQueryResult<ApplicationsResult> {
  return useApi("GET /applications", {}, { refreshMs: REFRESH_MS });
}

/** Looks up a group's findings, or those about the writes to a topic. */
export function useFindingsBy(subject: "group" | "topic"): (name: string) => readonly ApplicationFinding[] {
  const findings = useApplications().data?.findings ?? [];
  const own = findings.filter(({ group, topic }) =>
    subject === "group" ? group !== undefined : group === undefined && topic !== undefined,
  );
  const byName = Map.groupBy(own, (finding) => finding[subject] ?? "");
  return (name) => byName.get(name) ?? [];
}

export function ApplicationsCard(): ReactNode {
  const t = useApplicationText();
  const { data, error } = useApplications();
  const [showsAll, setShowsAll] = useState(false);
  if (error !== null || data === undefined)
    return (
      <Card>
        <p className="quiet">
          {error === null ? (
            t.checking
          ) : (
            <>
              {t.notChecked} <ErrorText error={error} />
            </>
          )}
        </p>
      </Card>
    );
  const { findings, unchecked } = data;
  const gaps = [
    ...(unchecked.brokersWithoutHistory.length > 0 ? [t.gaps.noHistory(unchecked.brokersWithoutHistory)] : []),
    ...(unchecked.undecidedGroups.length > 0 ? [t.gaps.undecided(unchecked.undecidedGroups.map(visible))] : []),
    ...(unchecked.lacksResponses ? [t.gaps.lacksResponses] : []),
    ...(unchecked.groups > 0 ? [t.gaps.groups(unchecked.groups)] : []),
    ...(unchecked.topics > 0 ? [t.gaps.topics(unchecked.topics)] : []),
  ];
  const notes = gaps.map((gap) => (
    <p key={gap} className="quiet">
      {gap}
    </p>
  ));
  if (findings.length === 0)
    return (
      <Card>
        <div className="row">
          <Pulse tone={gaps.length === 0 ? "good" : "neutral"} />
          <strong>{gaps.length === 0 ? t.noFindings : t.partlyChecked}</strong>
          {gaps.length === 0 ? <span className="quiet">{t.checked}</span> : notes}
        </div>
      </Card>
    );
  const shown = showsAll ? findings : findings.slice(0, FIRST_SHOWN);
  const showAll = (
    <Button small onClick={() => setShowsAll(true)}>
      {t.showAll(findings.length)}
    </Button>
  );
  return (
    <Card title={t.title} actions={shown.length < findings.length ? showAll : undefined}>
      <div className="stack">
        <FindingList findings={shown} isSummary />
        {notes}
      </div>
    </Card>
  );
}
