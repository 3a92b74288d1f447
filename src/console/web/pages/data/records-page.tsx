import { useState, type ReactNode } from "react";
import { usersFirstBy } from "../../../../admin/own-topics.ts";
import { RecordDetail } from "./record-detail.tsx";
import { DownloadRecords } from "./download-dialog.tsx";
import { ProduceRecord } from "./produce-dialog.tsx";
import { drafts } from "./produce-draft.ts";
import { FormatSelect, useChosenFormat } from "./format-choice.tsx";
import { BrowsedRecords, TailedRecords, type Selection, type Start } from "./record-lists.tsx";
import {
  BlockerContext,
  Button,
  Card,
  Empty,
  Field,
  Input,
  Link,
  Loaded,
  Loading,
  MayBeHidden,
  Page,
  SearchInput,
  Select,
  Table,
  TextArea,
  links,
  setParams,
  toast,
  useApi,
  useBlockers,
  useParam,
} from "../../ui/index.ts";
import { Check, includes, recordsPath } from "./parts.tsx";
import { useText } from "./texts.ts";
import { anHourAgo, TimeField } from "./time-field.tsx";

const FIELDS = ["any", "key", "value", "header"] as const;
const WHERE_ROWS_MAX = 5;
const STARTS = ["newest", "oldest", "offset", "time"] as const;

export function RecordsPage(): ReactNode {
  const [topic] = useParam("topic");
  return topic === "" ? <TopicPicker /> : <TopicRecords key={topic} topic={topic} />;
}

function TopicPicker(): ReactNode {
  const t = useText();
  const [search, setSearch] = useParam("q");
  const query = useApi("GET /topics", {}, { refreshMs: 3000 });
  return (
    <Page title={t.records.title} description={t.records.pick}>
      <div className="data-bar">
        <SearchInput label={t.topics.search} value={search} onChange={setSearch} />
      </div>
      <Card flush>
        <Loaded query={query}>
          {({ topics }) => (
            <Table
              label={t.topics.title}
              rows={usersFirstBy(topics, ({ name }) => name).filter(({ name }) => includes(name, search))}
              rowKey={({ name }) => name}
              empty={
                topics.length === 0 ? (
                  <Empty title={t.topics.none}>
                    {t.topics.noneHint}
                    <MayBeHidden />
                  </Empty>
                ) : (
                  <Empty title={t.common.noMatch}>{t.common.noMatchHint}</Empty>
                )
              }
              columns={[
                {
                  id: "topic",
                  header: t.common.topic,
                  cell: ({ name }) => <Link href={recordsPath(name)}>{name}</Link>,
                },
                {
                  id: "partitions",
                  header: t.common.partitions,
                  align: "right",
                  cell: ({ partitions }) => partitions,
                },
              ]}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

function TopicRecords({ topic }: { readonly topic: string }): ReactNode {
  const t = useText();
  const [partition, setPartition] = useParam("partition");
  const [fromParam] = useParam("from");
  const [at, setAt] = useParam("at");
  const [filter, setFilter] = useParam("filter");
  const [fieldParam, setField] = useParam("in");
  const [where, setWhere] = useParam("where");
  const [uncommitted, setUncommitted] = useParam("uncommitted");
  const [live, setLive] = useParam("live");
  const [open, setOpen] = useParam("record");
  const [dialog, setDialog] = useState<"produce" | "download">();
  const [isBlocked, addBlocker] = useBlockers();
  // The list shows what the server has against a criterion.
  const [hasListFailed, addListFailure] = useBlockers();
  const [isExpanded, setExpanded] = useState(false);
  const [generation, setGeneration] = useState(0);
  const from = STARTS.find((one) => one === fromParam) ?? "newest";
  const field = FIELDS.find((one) => one === fieldParam) ?? "any";
  const whereLines = where.split("\n");
  const chosen = { key: useChosenFormat(topic, "key"), value: useChosenFormat(topic, "value") };
  const formats = { keyFormat: chosen.key.format, valueFormat: chosen.value.format };
  const isLoading = chosen.key.isLoading || chosen.value.isLoading;
  const selection: Selection = {
    ...formats,
    topic,
    filter: filter.trim(),
    field,
    where: whereLines.filter((line) => line.trim() !== ""),
    readCommitted: uncommitted === "",
    ...(partition !== "" && { partition: Number(partition) }),
  };
  const start: Start = { from, at: Number(at) };
  const [, openPartition, openOffset] = /^(\d+)-(\d+)$/.exec(open) ?? [];
  const isReady = !isBlocked && !isLoading;
  const foldedCriteria = [
    from !== "newest",
    partition,
    field !== "any",
    uncommitted,
    where,
    formats.keyFormat,
    formats.valueFormat,
  ];
  const list = { selection, open, onOpen: setOpen };
  const setFrom = (next: string): void => setParams({ from: next, at: next === "time" ? anHourAgo() : undefined });
  return (
    <Page
      title={topic}
      crumbs={[{ label: t.records.title, href: "/records" }]}
      description={<Link href={links.topic(topic)}>{t.topics.map}</Link>}
      actions={
        <>
          <Button disabled={!isReady || hasListFailed} onClick={() => setDialog("download")}>
            {t.records.download}
          </Button>
          <Button disabled={isBlocked && live === ""} onClick={() => setLive(live === "" ? "1" : "")}>
            {live === "" ? t.records.live : t.records.stop}
          </Button>
          <Button changes variant="primary" disabled={isBlocked} onClick={() => setDialog("produce")}>
            {t.records.produce}
          </Button>
        </>
      }
    >
      <BlockerContext value={addBlocker}>
        <div className="data-filters" data-expanded={isExpanded || isBlocked}>
          <div className="data-bar data-criteria">
            {live === "" && (
              <Field label={t.records.from}>
                <Select value={from} onChange={(event) => setFrom(event.target.value)}>
                  {STARTS.map((one) => (
                    <option key={one} value={one}>
                      {t.records[one]}
                    </option>
                  ))}
                </Select>
              </Field>
            )}
            {live === "" && from === "offset" && (
              <Field label={t.records.offset}>
                <Input
                  type="number"
                  min={0}
                  placeholder="0"
                  value={at}
                  onChange={(event) => setAt(event.target.value)}
                />
              </Field>
            )}
            {live === "" && from === "time" && (
              <TimeField
                label={t.records.time}
                initialMs={start.at}
                onChange={(ms) => ms !== undefined && setAt(String(ms))}
              />
            )}
            <Field label={t.common.partition}>
              <Input
                type="number"
                min={0}
                placeholder={t.common.allPartitions}
                value={partition}
                onChange={(event) => setPartition(event.target.value)}
              />
            </Field>
            <Field label={t.records.filter}>
              <Input
                type="search"
                className="data-search"
                maxLength={1000}
                placeholder={t.records.filterHint}
                value={filter}
                onChange={(event) => setFilter(event.target.value)}
              />
            </Field>
            <Button
              className="data-more"
              aria-expanded={isExpanded || isBlocked}
              onClick={() => setExpanded(!isExpanded)}
            >
              {t.records.moreFilters(foldedCriteria.filter(Boolean).length)}
            </Button>
            <Field label={t.records.field}>
              <Select value={field} onChange={(event) => setField(event.target.value)}>
                {FIELDS.map((one) => (
                  <option key={one} value={one}>
                    {t.records[one]}
                  </option>
                ))}
              </Select>
            </Field>
            <Check label={t.records.uncommitted} value={uncommitted} onChange={setUncommitted} />
          </div>
          <div className="data-reading">
            <Field label={t.records.where} hint={where === "" ? undefined : t.records.whereHint}>
              <TextArea
                className="data-where"
                rows={Math.min(whereLines.length, WHERE_ROWS_MAX)}
                placeholder="value.status=paid"
                value={where}
                onChange={(event) => setWhere(event.target.value)}
              />
            </Field>
            <FormatSelect part="key" chosen={chosen.key} />
            <FormatSelect part="value" chosen={chosen.value} />
          </div>
        </div>
      </BlockerContext>
      <div className="data-split" onKeyDown={(event) => event.key === "Escape" && setOpen("")}>
        {isLoading && <Loading />}
        {isBlocked && <Empty title={t.records.correctField} />}
        <BlockerContext value={addListFailure}>
          {isReady && live === "" && (
            <BrowsedRecords
              {...list}
              start={start}
              generation={generation}
              onRefresh={() => setGeneration(generation + 1)}
            />
          )}
          {isReady && live !== "" && <TailedRecords {...list} />}
        </BlockerContext>
        {openOffset !== undefined && (
          <RecordDetail
            key={JSON.stringify([open, formats])}
            formats={formats}
            onCopy={(draft) => {
              drafts.set(topic, draft);
              setDialog("produce");
            }}
            topic={topic}
            partition={Number(openPartition)}
            offset={Number(openOffset)}
            onClose={() => setOpen("")}
          />
        )}
      </div>
      {dialog === "download" && (
        <DownloadRecords selection={selection} start={start} onClose={() => setDialog(undefined)} />
      )}
      {dialog === "produce" && !isLoading && (
        <ProduceRecord
          selection={selection}
          chosen={chosen}
          onWritten={(sent) => {
            toast(t.records.produced(sent.partition, sent.offset));
            setGeneration(generation + 1);
          }}
          onClose={() => setDialog(undefined)}
        />
      )}
    </Page>
  );
}
