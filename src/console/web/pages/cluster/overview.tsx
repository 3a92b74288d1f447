import type { ReactNode } from "react";
import {
  Badge,
  Card,
  Chart,
  Empty,
  Loaded,
  Page,
  threadColor,
  useApi,
  useFormat,
  useSession,
  type Tone,
} from "../../ui/index.ts";
import { ApplicationsCard, useApplications } from "../applications/applications-card.tsx";
import { useApplicationText } from "../applications/texts.ts";
import { Backups } from "./backups.tsx";
import { CertificateNotice, Findings, Racks } from "./findings.tsx";
import { NodePicture } from "./node-picture.tsx";
import { useOverviewText } from "./overview-texts.ts";
import { LIVE, Pulse, type Overview } from "./parts.tsx";
import { Standby } from "./standby.tsx";
import { Timeline } from "./timeline.tsx";

interface Props {
  readonly overview: Overview;
}

const HEALTH_TONES = {
  healthy: "good",
  degraded: "warn",
  unavailable: "bad",
  unreachable: "bad",
  unknown: "neutral",
} as const;

export function OverviewPage(): ReactNode {
  const t = useOverviewText();
  const query = useApi("GET /overview", {}, LIVE);
  const { readOnly, hasZooKeeper, controlsNodes } = useSession();
  const invites = controlsNodes && !readOnly && query.data?.health === "healthy" && query.data.nodes.length > 2;
  const hint = invites ? t.tryFailover : hasZooKeeper ? undefined : t.noZooKeeper;
  return (
    <Page title={t.title} actions={<span className="quiet">{hint}</span>}>
      <Loaded query={query}>{(overview) => <Panels overview={overview} />}</Loaded>
    </Page>
  );
}

function Panels({ overview }: Props): ReactNode {
  const t = useOverviewText();
  const isReadOnly = useSession().readOnly;
  const { nodes } = overview;
  return (
    <div className="stack">
      <Verdict overview={overview} />
      <CertificateNotice />
      <Standby />
      <Backups />
      <ApplicationsCard />
      <section aria-label={t.nodes}>
        {nodes.length === 0 ? <Empty title={t.noNodes}>{t.noNodesHint}</Empty> : <NodePicture overview={overview} />}
      </section>
      <div className="overview-columns">
        <div className="stack">
          <div className="halves">
            <Throughput overview={overview} measure="recordsPerSecond" />
            <Throughput overview={overview} measure="bytesPerSecond" />
          </div>
          <Card title={t.findings}>
            <Findings controlled={isReadOnly ? [] : nodes} />
          </Card>
          <Racks />
        </div>
        <Card title={t.timeline}>
          <Timeline events={overview.timeline} />
        </Card>
      </div>
    </div>
  );
}

function causeText(cause: Overview["causes"][number], t: ReturnType<typeof useOverviewText>): string {
  if (cause.kind === "noController") return t.causes.noController;
  if ("members" in cause) return t.causes[cause.kind](cause.members);
  if (cause.kind === "underReplicated") return t.causes.underReplicated(cause.count);
  return t.causes[cause.kind](cause.brokers);
}

/** What applications suffer comes before its causes. */
function verdictSentences({ health, impact, causes }: Overview, t: ReturnType<typeof useOverviewText>): string[] {
  const about = (kind: "unavailable" | "unwritable" | "inOneRack"): string[] =>
    impact[kind].partitions > 0 ? [t.impact[kind](t.impact.affected(impact[kind]))] : [];
  const failures = [
    ...about("unavailable"),
    ...about("unwritable"),
    ...(impact.mayRefuseWrites ? [t.impact.mayRefuseWrites] : []),
    ...(impact.hasFullLeader ? [t.impact.fullLeader] : []),
    ...(impact.affectsGroups ? [t.impact.groups] : []),
    ...(impact.affectsTransactions ? [t.impact.transactions] : []),
  ];
  const summary = failures.length > 0 || health === "unavailable" ? [] : [t.summary[health]];
  return [...failures, ...causes.map((cause) => causeText(cause, t)), ...summary, ...about("inOneRack")];
}

function Verdict({ overview }: Props): ReactNode {
  const [t, format] = [useOverviewText(), useFormat()];
  const applications = useApplicationText();
  const { data, isError } = useApplications();
  const findings = isError ? [] : (data?.findings ?? []);
  const { underReplicated, offline } = overview;
  const health = overview.impact.unwritable.partitions > 0 ? "unavailable" : overview.health;
  const brokers = overview.nodes.flatMap(({ broker }) => broker ?? []);
  const up = brokers.filter(({ state }) => state === "up").length;
  const figures: readonly (readonly [string, string, Tone | false])[] = [
    [t.brokersUp, `${up} / ${brokers.length}`, up < brokers.length && "bad"],
    [t.topics, format.number(overview.topics), false],
    [t.partitions, format.number(overview.partitions), false],
    [t.underReplicated, format.number(underReplicated), underReplicated > 0 && "warn"],
    [t.offline, format.number(offline), offline > 0 && "bad"],
  ];
  return (
    <div className="verdict toned" data-tone={HEALTH_TONES[health]}>
      <div className="verdict-text" role="status">
        <strong>
          <Pulse tone={HEALTH_TONES[health]} />
          <span>{t.health[health]}</span>
          {findings.length > 0 && <Badge tone="warn">{applications.needAttention(findings.length)}</Badge>}
        </strong>
        <p>{t.sentences(verdictSentences(overview, t))}</p>
      </div>
      <dl>
        {figures.map(([label, value, tone]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd className={tone === false ? undefined : "toned"} data-tone={tone}>
              {value}
            </dd>
          </div>
        ))}
      </dl>
    </div>
  );
}

function Throughput({ overview, measure }: Props & { measure: "recordsPerSecond" | "bytesPerSecond" }): ReactNode {
  const [t, format] = [useOverviewText(), useFormat()];
  const points = overview.history.filter(({ rates }, index) => index > 0 || rates.length > 0);
  const isBytes = measure === "bytesPerSecond";
  const title = isBytes ? t.bytes : t.records;
  const show = (value: number): string => (isBytes ? format.bytes : format.compact)(Math.round(value));
  const series = overview.nodes
    .flatMap(({ broker }) => broker ?? [])
    .map(({ id }) => ({
      label: `#${id}`,
      color: threadColor(id),
      values: points.map(({ rates }) => rates.find(({ broker }) => broker === id)?.[measure] ?? null),
    }));
  const total = series.reduce((sum, { values }) => sum + (values.at(-1) ?? 0), 0);
  return (
    <Card title={title} actions={<strong>{show(total)}/s</strong>}>
      <Chart label={title} times={points.map(({ atMs }) => atMs)} series={series} format={show} height={130} />
    </Card>
  );
}
