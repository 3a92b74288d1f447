import type { ReactNode } from "react";
import { maxOf } from "../../../../lib/collections/lists.ts";
import { Card, Empty, Loaded, Page, Table, threadColor, useAction, useApi, useFormat } from "../../ui/index.ts";
import { useBrokersText } from "./brokers-texts.ts";
import { useClusterText } from "./cluster-texts.ts";
import { AddressAndBuild, AskingButton, BrokerBadges, BrokerLink, LIVE, SLOW, Track, type Broker } from "./parts.tsx";
import { Rebalance } from "./rebalance.tsx";

/** Skew from this size on is marked. */
const SKEW_NOTABLE = 0.2;

export function BrokersPage(): ReactNode {
  const t = useBrokersText();
  return (
    <Page title={t.title} description={t.subtitle}>
      <Loaded query={useApi("GET /brokers", {}, LIVE)}>
        {({ brokers, misled }) =>
          brokers.length === 0 ? (
            <Empty title={t.noBrokers} />
          ) : (
            <div className="stack">
              <BrokerTable brokers={brokers} />
              <Election misled={misled} />
              <Rebalance brokers={brokers} />
            </div>
          )
        }
      </Loaded>
    </Page>
  );
}

/** A broker's figure, its distance from the average, and a bar against the largest. */
export function Share(props: { broker: Broker; all: readonly Broker[]; of: keyof Broker["skew"] }): ReactNode {
  const format = useFormat();
  const [value, skew] = [props.broker[props.of], props.broker.skew[props.of]];
  if (value === null) return "–";
  const percent = Math.round(100 * skew);
  return (
    <span className="share">
      <span>{props.of === "bytes" ? format.bytes(value) : format.number(value)}</span>
      <small className="toned" data-tone={Math.abs(skew) >= SKEW_NOTABLE ? "warn" : "neutral"}>
        {percent === 0 ? "±0" : `${percent > 0 ? "+" : "−"}${Math.abs(percent)}`}%
      </small>
      <Track
        color={threadColor(props.broker.id)}
        fraction={value / maxOf(props.all.map((other) => other[props.of] ?? 0))}
      />
    </span>
  );
}

function Build({ broker }: { readonly broker: Broker }): ReactNode {
  const t = useBrokersText();
  const enabled = broker.state === "up";
  const { data } = useApi("GET /brokers/:id/settings", { id: broker.id }, { ...SLOW, enabled });
  if (!enabled || data === undefined) return "–";
  const build = data.settings.find(({ name }) => name === "odradek.build")?.value ?? undefined;
  return build === undefined ? t.noBuild : <code title={build}>{build}</code>;
}

function BrokerTable({ brokers }: { readonly brokers: readonly Broker[] }): ReactNode {
  const [t, words, format] = [useBrokersText(), useClusterText(), useFormat()];
  const share = (header: string, of: keyof Broker["skew"]) => ({
    id: of,
    header,
    minWidth: of === "bytes" ? 140 : 110,
    cell: (broker: Broker) => <Share broker={broker} all={brokers} of={of} />,
  });
  return (
    <Card flush>
      <Table
        label={t.title}
        rows={brokers}
        rowHeight={52}
        rowKey={({ id }) => String(id)}
        columns={[
          { id: "brokerColumn", header: t.brokerColumn, cell: ({ id }) => <BrokerLink id={id} /> },
          {
            id: "state",
            header: words.state,
            cell: (broker) => (
              <span className="row">
                <BrokerBadges broker={broker} />
              </span>
            ),
          },
          {
            id: "address",
            header: words.addressAndBuild,
            cell: (broker) => <AddressAndBuild address={broker.address ?? "–"} build={<Build broker={broker} />} />,
          },
          ...(brokers.some(({ rack }) => rack !== null)
            ? [{ id: "rack", header: t.rack, cell: ({ rack }: Broker) => rack }]
            : []),
          share(words.leaders, "leaders"),
          share(words.replicas, "replicas"),
          share(words.size, "bytes"),
          {
            id: "outOfSync",
            header: t.outOfSync,
            align: "right",
            cell: ({ outOfSync }) => format.number(outOfSync),
          },
        ]}
      />
    </Card>
  );
}

function Election({ misled }: { readonly misled: number }): ReactNode {
  const t = useBrokersText();
  const election = useAction("POST /preferred-election");
  const { data } = election;
  const button = (
    <AskingButton
      disabled={misled === 0}
      action={t.elect}
      question={t.elect}
      consequence={t.electAsk}
      run={() => election.mutateAsync({})}
    />
  );
  return (
    <Card title={t.election} actions={button}>
      <p className="quiet" role="status">
        {data !== undefined && `${[t.elected(data.elected), ...data.notices].join(" · ")} · `}
        {t.misled(misled)}
      </p>
    </Card>
  );
}
