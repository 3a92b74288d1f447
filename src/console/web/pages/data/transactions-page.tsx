import { useState, type ReactNode } from "react";
import { usersTopicsFirst } from "../../../../admin/own-topics.ts";
import type { AbortTarget } from "../../../../admin/transactions.ts";
import type { HeldPartition, TransactionsView } from "../../../views/transactions.ts";
import {
  Badge,
  Button,
  Card,
  Empty,
  Link,
  Loaded,
  Notice,
  MayBeHidden,
  Page,
  Stat,
  Stats,
  Table,
  links,
  useApi,
  useFormat,
} from "../../ui/index.ts";
import { call, FormDialog } from "./forms.tsx";
import { recordsPath } from "./parts.tsx";
import { visible } from "./payload.ts";
import { useText } from "./texts.ts";

export function TransactionsPage(): ReactNode {
  const t = useText();
  const format = useFormat();
  const [aborting, setAborting] = useState<AbortTarget>();
  const query = useApi("GET /transactions", {}, { refreshMs: 2000 });
  return (
    <Page title={t.transactions.title} description={t.transactions.summary}>
      <Loaded query={query}>
        {({ open, held, missing, unchecked, now }) => (
          <>
            {missing && (
              <Notice tone={missing.unsupported ? "info" : "warn"}>
                {missing.unsupported ? t.transactions.unsupported : t.transactions.missing(missing.message)}
              </Notice>
            )}
            {unchecked > 0 && <Notice tone="warn">{t.transactions.unchecked(unchecked)}</Notice>}
            <Stats>
              <Stat label={t.transactions.open} value={missing ? "–" : format.number(open.length)} />
              <Stat label={t.transactions.held} value={format.number(held.length)} />
              <Stat
                label={t.transactions.waiting}
                value={format.number(held.reduce((sum, one) => sum + heldOffsets(one), 0))}
              />
              <Stat
                label={t.transactions.hanging}
                value={missing ? "–" : held.filter(({ state }) => state === "Hanging").length}
              />
            </Stats>
            <Held held={held} now={now} onAbort={setAborting} />
            {(missing === null || open.length > 0) && <Open open={open} now={now} onAbort={setAborting} />}
          </>
        )}
      </Loaded>
      {aborting && <Abort target={aborting} onClose={() => setAborting(undefined)} />}
    </Page>
  );
}

interface ListProps {
  readonly now: number;
  readonly onAbort: (target: AbortTarget) => void;
}

const heldOffsets = (one: HeldPartition): number => one.highWatermark - one.lastStableOffset;

function State({ state }: { readonly state: string | null }): ReactNode {
  const t = useText();
  if (state === "Hanging") return <Badge tone="bad">{t.transactions.hanging}</Badge>;
  return (
    <Badge tone={state === null ? "neutral" : state === "Ongoing" ? "info" : "warn"}>{state ?? t.common.unknown}</Badge>
  );
}

function Held({ held, now, onAbort }: ListProps & { readonly held: readonly HeldPartition[] }): ReactNode {
  const t = useText();
  const format = useFormat();
  return (
    <Card flush title={t.transactions.held}>
      <Table
        label={t.transactions.held}
        rows={usersTopicsFirst(held)}
        rowKey={({ topic, partition }) => `${topic}-${partition}`}
        empty={<Empty title={t.transactions.noneHeld}>{t.transactions.noneHeldHint}</Empty>}
        columns={[
          {
            id: "partition",
            header: t.common.partition,
            cell: ({ topic, partition }) => (
              <Link href={links.topic(topic)}>
                {topic}-{partition}
              </Link>
            ),
          },
          {
            id: "heldBy",
            header: t.transactions.heldBy,
            cell: ({ transactionalId, producerId }) =>
              visible(transactionalId ?? (producerId === null ? "–" : t.transactions.producer(producerId))),
          },
          { id: "state", header: t.common.state, cell: ({ state }) => <State state={state} /> },
          {
            id: "age",
            header: t.transactions.age,
            align: "right",
            cell: ({ since }) =>
              typeof since === "number" && since >= 0 ? format.duration(Math.max(0, now - since)) : "–",
          },
          {
            id: "stable",
            header: t.transactions.stable,
            align: "right",
            cell: ({ topic, partition, lastStableOffset: offset }) => (
              <Link href={recordsPath(topic, { partition, offset })}>{offset}</Link>
            ),
          },
          {
            id: "high",
            header: t.transactions.high,
            align: "right",
            sort: heldOffsets,
            cell: ({ highWatermark }) => highWatermark,
          },
          {
            id: "actions",
            header: t.common.actions,
            align: "right",
            cell: ({ topic, partition, lastStableOffset: startOffset, state }) =>
              (state === "Hanging" || state === "Ongoing") && (
                <Button
                  changes
                  small
                  variant="ghost"
                  label={`${t.transactions.abort} ${topic}-${partition}`}
                  onClick={() => onAbort({ topic, partition, startOffset })}
                >
                  {t.transactions.abort}
                </Button>
              ),
          },
        ]}
      />
    </Card>
  );
}

function Open({ open, now, onAbort }: ListProps & { readonly open: TransactionsView["open"] }): ReactNode {
  const t = useText();
  const format = useFormat();
  return (
    <Card flush title={t.transactions.open}>
      <Table
        label={t.transactions.open}
        rows={open}
        rowKey={({ transactionalId }) => transactionalId}
        empty={
          <Empty title={t.transactions.noneOpen}>
            {t.transactions.noneOpenHint}
            <MayBeHidden />
          </Empty>
        }
        columns={[
          {
            id: "id",
            header: t.transactions.id,
            sort: (one) => one.transactionalId,
            cell: (one) => visible(one.transactionalId),
          },
          {
            id: "partitions",
            header: t.common.partitions,
            cell: ({ partitions }) => (
              <span className="muted">
                {usersTopicsFirst(partitions)
                  .map(({ topic, partition }) => `${topic}-${partition}`)
                  .join(", ")}
              </span>
            ),
          },
          { id: "state", header: t.common.state, cell: ({ state }) => <State state={state} /> },
          {
            id: "age",
            header: t.transactions.age,
            align: "right",
            sort: (one) => -one.startTimeMs,
            cell: (one) => format.duration(Math.max(0, now - one.startTimeMs)),
          },
          {
            id: "timeout",
            header: t.transactions.timeout,
            align: "right",
            cell: ({ timeoutMs }) => format.duration(timeoutMs),
          },
          {
            id: "coordinator",
            header: t.common.coordinator,
            align: "right",
            cell: ({ coordinator: id }) => <Link href={`/brokers/${id}`}>{t.common.broker(id)}</Link>,
          },
          {
            id: "actions",
            header: t.common.actions,
            align: "right",
            cell: ({ transactionalId, state }) =>
              state === "Ongoing" && (
                <Button
                  changes
                  small
                  variant="ghost"
                  label={`${t.transactions.abort} ${transactionalId}`}
                  onClick={() => onAbort({ transactionalId })}
                >
                  {t.transactions.abort}
                </Button>
              ),
          },
        ]}
      />
    </Card>
  );
}

function Abort({ target, onClose }: { readonly target: AbortTarget; readonly onClose: () => void }): ReactNode {
  const t = useText();
  const plan = useApi("GET /transactions/abort", target);
  const key = plan.data?.key;
  return (
    <FormDialog
      danger
      title={t.transactions.abortTitle}
      action={t.transactions.abort}
      disabled={key === undefined}
      onSubmit={() => call("POST /transactions/abort", { ...target, key: key ?? "" })}
      onClose={onClose}
    >
      <Loaded query={plan}>
        {({ fence, marker }) => (
          <>
            {fence !== null && <p>{t.transactions.fence(visible(fence))}</p>}
            {marker !== null && <p>{t.transactions.marker(marker)}</p>}
          </>
        )}
      </Loaded>
    </FormDialog>
  );
}
