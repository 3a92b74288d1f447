import type { ReactNode } from "react";
import type { ApplicationFinding } from "../../../../admin/applications/finding.ts";
import { Badge, InEnglish, Link, links, withQuery } from "../../ui/index.ts";
import { visible } from "../data/payload.ts";
import { CommittedRecords } from "./committed-records.tsx";
import { useApplicationText } from "./texts.ts";
import "./applications.css";

interface ListProps {
  readonly findings: readonly ApplicationFinding[];
  /** A summary links to each finding's group or topic, and leaves the fix to that page. */
  readonly isSummary?: boolean;
}

export function FindingList({ findings, isSummary = false }: ListProps): ReactNode {
  const t = useApplicationText();
  if (findings.length === 0) return null;
  const firstStuck = findings.find(({ committed }) => committed !== undefined);
  return (
    <ul className="application-findings" aria-label={t.findings}>
      {findings.map((finding, index) => {
        const { code, message, fix, commands, group, topic, partition, committed, isPast } = finding;
        const summary = isPast ? t.pastSummary : t.summaries[code];
        const showsFix = !isSummary || (group === undefined && topic === undefined);
        return (
          <li key={JSON.stringify([code, group, topic, partition, index])}>
            <div className="row">
              <FindingBadges findings={[finding]} />
              {isSummary && <Subject finding={finding} />}
              {code === "partition-hot" && topic !== undefined && (
                <Link href={withQuery(links.topic(topic), { keys: partition })}>
                  {t.frequentKeys(`${topic}-${partition}`)}
                </Link>
              )}
            </div>
            {summary && <p>{summary}</p>}
            <InEnglish>
              <p>{visible(message)}</p>
              {showsFix && <p className="quiet">{visible(fix)}</p>}
            </InEnglish>
            {showsFix && committed !== undefined && (
              <CommittedRecords committed={committed} startsOpen={finding === firstStuck} />
            )}
            {showsFix && committed === undefined && commands.length > 0 && (
              <pre className="listing">{visible(commands.join("\n"))}</pre>
            )}
          </li>
        );
      })}
    </ul>
  );
}

function Subject({ finding: { group, topic } }: { readonly finding: ApplicationFinding }): ReactNode {
  const t = useApplicationText();
  if (group !== undefined)
    return (
      <Link href={links.group(group)}>
        <strong>{t.group(visible(group))}</strong>
      </Link>
    );
  return (
    topic !== undefined && (
      <Link href={links.topic(topic)}>
        <strong>{t.topic(visible(topic))}</strong>
      </Link>
    )
  );
}

/** One for each kind among the findings. */
export function FindingBadges({ findings }: Pick<ListProps, "findings">): ReactNode {
  const t = useApplicationText();
  return [...new Set(findings.map(({ code, isPast }) => (isPast ? t.wasStuck : t.codes[code])))].map((label) => (
    <Badge key={label} tone="warn">
      {label}
    </Badge>
  ));
}
