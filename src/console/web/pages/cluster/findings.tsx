import type { ReactNode } from "react";
import type { Finding } from "../../../../admin/finding.ts";
import { CHINESE_FINDINGS } from "../../../chinese/findings.ts";
import { Badge, Card, Facts, InEnglish, Loaded, Notice, useApi } from "../../ui/index.ts";
import { language } from "../../ui/preferences.ts";
import { useOverviewText } from "./overview-texts.ts";
import { Pulse, SLOW, type Overview } from "./parts.tsx";

/** The doctor's fix for these speaks of servers and systemd, which a local cluster does not have. */
const ABOUT_NODES = new Set(["member-down", "broker-down", "unreachable"]);
/** The doctor's fix for these is to start the brokers that are missing. */
const ABOUT_REPLICAS = new Set([
  "offline-partitions",
  "below-min-isr",
  "under-replicated",
  "frozen-partitions",
  "internal-topic-uncreatable",
]);

/** An expiry stops a healthy cluster all at once, so the most urgent is repeated at the top of the page. */
export function CertificateNotice(): ReactNode {
  const finding = useApi("GET /findings", {}, SLOW).data?.findings.find(({ code }) => code.startsWith("certificate-"));
  if (finding === undefined) return null;
  return (
    <Notice tone={finding.severity === "problem" ? "bad" : "warn"}>
      <FindingText finding={finding} />
    </Notice>
  );
}

/** `ownFix` is in the page's language, and replaces the doctor's. */
function FindingText({
  finding,
  ownFix,
}: {
  readonly finding: Finding;
  readonly ownFix?: string | undefined;
}): ReactNode {
  const { code, message, fix } = finding;
  const [title, chineseFix] = (language.use() === "zh" && CHINESE_FINDINGS[code]) || [];
  const original = (
    <>
      <p>{message}</p>
      {ownFix === undefined && <p className="quiet">{fix}</p>}
    </>
  );
  if (title === undefined)
    return (
      <>
        <div lang="en">{original}</div>
        {ownFix !== undefined && <p className="quiet">{ownFix}</p>}
      </>
    );
  return (
    <>
      <strong>{title}</strong>
      <p>{ownFix ?? chineseFix}</p>
      <InEnglish>{original}</InEnglish>
    </>
  );
}

export function Racks(): ReactNode {
  const t = useOverviewText();
  const { racks = [], rackCaveats: caveats } = useApi("GET /findings", {}, SLOW).data ?? {};
  if (caveats === undefined) return null;
  const { alone, lacksVoters, votersWithoutRack } = caveats;
  const notes = [
    ...(alone.length > 0 ? [t.rackAlone(alone)] : []),
    ...(lacksVoters ? [t.quorumUnchecked] : []),
    ...(votersWithoutRack.length > 0 ? [t.votersWithoutRack(votersWithoutRack)] : []),
  ];
  return (
    <Card title={t.racks}>
      <div className="stack">
        <Facts items={racks.map(({ rack, brokers, voters }) => [rack, t.rackContents(brokers, voters)])} />
        {notes.length > 0 && <p className="quiet">{t.sentences(notes)}</p>}
      </div>
    </Card>
  );
}

/** What to do with the buttons of the local nodes that are stopped, and of those that run but do not respond. */
function localFixes(nodes: Overview["nodes"], t: ReturnType<typeof useOverviewText>): string[] {
  return nodes.flatMap(({ local, broker, member }) => {
    if (local?.state === "stopped") return t.startAbove(local.id);
    const isSilent = broker?.state === "unreachable" || member?.role === "silent";
    return local !== null && isSilent ? t.killAbove(local.id) : [];
  });
}

export function Findings({ controlled }: { readonly controlled: Overview["nodes"] }): ReactNode {
  const t = useOverviewText();
  const isLocal = controlled.some(({ local }) => local !== null);
  const fixes = localFixes(controlled, t);
  const hasOwnFix = ({ code }: Finding): boolean =>
    ABOUT_NODES.has(code) ? isLocal : ABOUT_REPLICAS.has(code) && fixes.length > 0;
  return (
    <Loaded query={useApi("GET /findings", {}, SLOW)}>
      {({ findings }) =>
        findings.length === 0 ? (
          <div className="row">
            <Pulse tone="good" />
            <strong>{t.noFindings}</strong>
            <span className="quiet">{t.checked}</span>
          </div>
        ) : (
          <ul className="findings">
            {findings.map((finding) => (
              <li key={finding.message}>
                <Badge tone={finding.severity === "problem" ? "bad" : "warn"}>{t.severities[finding.severity]}</Badge>
                <div>
                  <FindingText finding={finding} ownFix={hasOwnFix(finding) ? t.sentences(fixes) : undefined} />
                  {finding.commands.length > 0 && <pre className="listing">{finding.commands.join("\n")}</pre>}
                </div>
              </li>
            ))}
          </ul>
        )
      }
    </Loaded>
  );
}
