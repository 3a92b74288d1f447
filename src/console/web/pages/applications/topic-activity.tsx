import type { ReactNode } from "react";
import type { KeyCount } from "../../../../admin/applications/frequent-keys.ts";
import type { TopicWrites } from "../../../../admin/applications/topic-writes.ts";
import type { TopicPartition } from "../../../../kafka/protocol/topic-partition.ts";
import type { TopicActivityView } from "../../../views/topic-activity.ts";
import { Button, Card, Dialog, Link, Loaded, Table, useApi, useFormat, useParam } from "../../ui/index.ts";
import { Meter, recordsPath } from "../data/parts.tsx";
import { visible } from "../data/payload.ts";
import { useText } from "../data/texts.ts";
import { useApplicationText } from "./texts.ts";

export function WriteShares({
  writes,
  activity,
}: {
  readonly writes: TopicWrites;
  readonly activity: TopicActivityView;
}): ReactNode {
  const [t, words, format] = [useApplicationText(), useText(), useFormat()];
  const [sampled, setSampled] = useParam("keys");
  const { topic, partitions, windowMs } = writes;
  const hot = activity.findings.find(({ code }) => code === "partition-hot")?.partition;
  const window = format.duration(windowMs);
  const isMeasured = activity.brokersWithoutHistory.length > 0;
  return (
    <Card flush title={t.shares} description={isMeasured ? t.sharesMeasured(window) : t.sharesWithin(window)}>
      <Table
        label={t.shares}
        rows={partitions}
        rowKey={({ partition }) => partition}
        rowHeight={34}
        maxHeight={320}
        columns={[
          {
            id: "partition",
            header: words.common.partition,
            sort: ({ partition }) => partition,
            cell: ({ partition }) => <Link href={recordsPath(topic, { partition })}>{partition}</Link>,
          },
          {
            id: "written",
            header: words.common.records,
            align: "right",
            secondary: true,
            cell: ({ written }) => format.number(written),
          },
          {
            id: "share",
            header: t.share,
            align: "right",
            sort: ({ share }) => share,
            cell: ({ partition, share }) => (
              <Meter fraction={share} isAlarming={partition === hot}>
                {format.percent(share)}
              </Meter>
            ),
          },
          {
            id: "keys",
            header: t.keys,
            align: "right",
            cell: ({ partition }) => (
              <Button
                small
                variant="ghost"
                label={`${t.showKeys} ${t.frequentKeys(`${topic}-${partition}`)}`}
                onClick={() => setSampled(String(partition))}
              >
                {t.showKeys}
              </Button>
            ),
          },
        ]}
      />
      {sampled !== "" && <FrequentKeys topic={topic} partition={Number(sampled)} onClose={() => setSampled("")} />}
    </Card>
  );
}

function FrequentKeys({ topic, partition, onClose }: TopicPartition & { readonly onClose: () => void }): ReactNode {
  const [t, words, format] = [useApplicationText(), useText(), useFormat()];
  const query = useApi("GET /topics/:topic/keys", { topic, partition });
  return (
    <Dialog title={t.frequentKeys(`${topic}-${partition}`)} onClose={onClose}>
      <Loaded query={query}>
        {({ sampled, distinct, keys }) => (
          <>
            <p className="muted">{t.keySample(sampled, distinct)}</p>
            <Table
              label={t.keys}
              rows={keys.map((key, index) => ({ ...key, index }))}
              rowKey={({ index }) => index}
              columns={[
                { id: "key", header: words.records.key, cell: (one) => <Key counted={one} /> },
                {
                  id: "count",
                  header: words.common.records,
                  align: "right",
                  secondary: true,
                  cell: ({ count }) => format.number(count),
                },
                {
                  id: "share",
                  header: t.share,
                  align: "right",
                  cell: ({ count }) => <Meter fraction={count / sampled}>{format.percent(count / sampled)}</Meter>,
                },
              ]}
            />
          </>
        )}
      </Loaded>
    </Dialog>
  );
}

function Key({ counted: { key, encoding } }: { readonly counted: KeyCount }): ReactNode {
  const words = useText();
  if (key === null || key === "")
    return <span className="data-tag">{key === null ? "null" : words.records.empty}</span>;
  return (
    <span className="mono" title={visible(key)}>
      {encoding === "hex" && <span className="data-tag">hex</span>}
      {visible(key)}
    </span>
  );
}

export function Refusals({ activity }: { readonly activity: TopicActivityView }): ReactNode {
  const [t, format] = [useApplicationText(), useFormat()];
  const { atMs, refusals, brokersWithoutHistory, silentBrokers } = activity;
  const isComplete = brokersWithoutHistory.length + silentBrokers.length === 0;
  const kinds = [...new Set(refusals.map(({ kind }) => kind))];
  return (
    <Card flush title={t.refusals}>
      {refusals.length > 0 && (
        <Table
          label={t.refusals}
          rows={refusals.map((refusal, index) => ({ ...refusal, index }))}
          rowKey={({ index }) => index}
          rowHeight={34}
          maxHeight={210}
          columns={[
            {
              id: "client",
              header: t.client,
              cell: ({ clientId, principal, clientHost }) => (
                <span title={visible(`${clientId} ${principal} ${clientHost}`)}>{visible(clientId) || "–"}</span>
              ),
            },
            {
              id: "cause",
              header: t.cause,
              cell: ({ kind, error, detail }) => (
                <span title={visible(`${error} ${detail}`)}>{t.refusalKinds[kind]}</span>
              ),
            },
            { id: "count", header: t.requests, align: "right", cell: ({ count }) => format.number(count) },
            {
              id: "last",
              header: t.last,
              align: "right",
              secondary: true,
              cell: ({ lastAgeMs }) => (
                <span title={format.time(atMs - lastAgeMs)}>{t.ago(format.duration(Math.max(1000, lastAgeMs)))}</span>
              ),
            },
          ]}
        />
      )}
      <div className="data-note application-cures">
        {kinds.map((kind) => (
          <p key={kind}>
            <strong>{t.refusalKinds[kind]}</strong> {t.cures[kind]}
          </p>
        ))}
        {refusals.length === 0 && isComplete && <p>{t.noRefusals}</p>}
        {brokersWithoutHistory.length > 0 && <p>{t.gaps.noRefusalHistory(brokersWithoutHistory)}</p>}
        {silentBrokers.length > 0 && <p>{t.gaps.silent(silentBrokers)}</p>}
      </div>
    </Card>
  );
}
