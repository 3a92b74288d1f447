import { useState, type ReactNode } from "react";
import { usersFirstBy, usersTopicsFirst } from "../../../../admin/own-topics.ts";
import type { GroupDetail } from "../../../views/groups.ts";
import { Empty, Field, Input, Loaded, Notice, Select, Table, useApi } from "../../ui/index.ts";
import { call, FormDialog } from "./forms.tsx";
import { LagText } from "./group-parts.tsx";
import { useShareText } from "./protocol-texts.ts";
import { useSkip, type ResetTarget } from "./skip-record.tsx";
import { useText } from "./texts.ts";
import { anHourAgo, TimeField } from "./time-field.tsx";

const SCENARIOS = ["skip", "earliest", "latest", "time", "offset", "shift"] as const;
type Scenario = (typeof SCENARIOS)[number] | "";

/** The preview follows the form, and only offsets that are on the screen can be applied. */
export function ResetOffsets({
  detail,
  target,
  isActive,
  onClose,
}: {
  readonly detail: GroupDetail;
  readonly target: ResetTarget;
  readonly isActive: boolean;
  readonly onClose: () => void;
}): ReactNode {
  const t = useText();
  const share = useShareText();
  const group = detail.id;
  const isShare = detail.type === "share";
  const [topic, setTopic] = useState(target.topic ?? "");
  const [to, setTo] = useState<Scenario>(target.isSkip === true ? "skip" : "");
  const [partition, setPartition] = useState(String(target.partition ?? ""));
  const [value, setValue] = useState("");
  const ownTopics = new Set(usersTopicsFirst(detail.partitions).map((one) => one.topic));
  if (target.topic !== undefined) ownTopics.add(target.topic);
  const otherTopics = usersFirstBy(useApi("GET /topics", {}).data?.topics ?? [], ({ name }) => name).filter(
    ({ name, internal }) => !internal && !ownTopics.has(name),
  );
  const at = topic === "" || partition === "" ? undefined : { topic, partition: Number(partition) };
  const skip = useSkip(detail, to === "skip" ? at : undefined, value);
  const needsValue = to === "time" || to === "offset" || to === "shift" || to === "skip";
  const typed = value === "" ? undefined : Number(value);
  const amount = to === "skip" ? skip.next : typed;
  const complete = to !== "" && !isActive && (!needsValue || amount !== undefined);
  const preview = useApi(
    "GET /group/reset",
    {
      group,
      to: to === "skip" || to === "" ? "offset" : to,
      ...(amount !== undefined && { value: amount }),
      ...(topic !== "" && { topic, ...(partition !== "" && { partition: Number(partition) }) }),
    },
    { enabled: complete },
  );
  const rows = !complete || preview.isFetching || preview.isError ? [] : usersTopicsFirst(preview.data?.offsets ?? []);
  const offsets = rows.map((row) => ({ topic: row.topic, partition: row.partition, offset: row.offset }));
  const choose = (next: Scenario): void => {
    setTo(next);
    setValue(next === "time" ? String(anHourAgo()) : "");
  };
  return (
    <FormDialog
      wide
      danger
      disabled={offsets.length === 0 || isActive}
      title={t.groups.reset}
      action={t.groups.apply}
      onSubmit={() => call("POST /group/reset", { group, offsets })}
      onClose={onClose}
    >
      <div className="data-fields">
        <Field label={t.common.topic}>
          <Select value={topic} onChange={(event) => setTopic(event.target.value)}>
            <option value="">{t.groups.allTopics}</option>
            {ownTopics.size > 0 && (
              <optgroup label={t.groups.ownTopics}>
                {[...ownTopics].map((name) => (
                  <option key={name}>{name}</option>
                ))}
              </optgroup>
            )}
            <optgroup label={t.groups.otherTopics}>
              {otherTopics.map(({ name }) => (
                <option key={name}>{name}</option>
              ))}
            </optgroup>
          </Select>
        </Field>
        <Field label={t.common.partition}>
          <Input
            name="partition"
            type="number"
            min={0}
            disabled={topic === ""}
            value={partition}
            onChange={(event) => setPartition(event.target.value)}
            placeholder={t.common.allPartitions}
          />
        </Field>
        <Field label={t.groups.to}>
          <Select value={to} onChange={(event) => choose(event.target.value as Scenario)}>
            <option value="" disabled>
              {t.groups.choose}
            </option>
            {SCENARIOS.map((one) => (
              <option key={one} value={one}>
                {t.groups[one]}
              </option>
            ))}
          </Select>
        </Field>
        {needsValue && to !== "time" && (
          <Field key={to} label={to === "skip" ? t.groups.skipOffset : t.groups[to]}>
            <Input type="number" step={1} required value={value} onChange={(event) => setValue(event.target.value)} />
          </Field>
        )}
      </div>
      {to === "time" && (
        <TimeField
          needsZone
          label={t.groups.time}
          initialMs={Number(value)}
          onChange={(ms) => setValue(String(ms ?? ""))}
        />
      )}
      {rows.some(({ committed, lag }) => committed === null && lag !== 0) && (
        <Notice tone="warn">{t.groups.mayReadOld}</Notice>
      )}
      {complete && (
        <div className="data-preview">
          <Loaded query={preview}>
            {(loaded) => (
              <Table
                label={t.groups.preview}
                rows={loaded.offsets}
                maxHeight={300}
                rowKey={(row) => `${row.topic}-${row.partition}`}
                empty={<Empty title={t.groups.noOffsets}>{t.groups.noOffsetsToReset}</Empty>}
                columns={[
                  {
                    id: "partition",
                    header: t.common.partition,
                    cell: (row) => `${row.topic}-${row.partition}`,
                  },
                  {
                    id: "committed",
                    header: isShare ? share.startOffset : t.groups.committed,
                    align: "right",
                    cell: ({ committed }) => <span className="muted">{committed ?? "–"}</span>,
                  },
                  {
                    id: "newOffset",
                    header: t.groups.newOffset,
                    align: "right",
                    cell: ({ offset }) => <strong>{offset}</strong>,
                  },
                  {
                    id: "oldLag",
                    header: t.groups.oldLag,
                    align: "right",
                    cell: ({ old }) => <LagText of={old} />,
                  },
                  {
                    id: "newLag",
                    header: t.groups.newLag,
                    align: "right",
                    cell: (row) => <LagText of={row} />,
                  },
                ]}
              />
            )}
          </Loaded>
        </div>
      )}
      {to === "skip" && skip.preview}
      {isActive && <Notice tone="warn">{t.groups.stopFirst}</Notice>}
      {isShare && <Notice tone="warn">{share.resetWarning}</Notice>}
      {rows.some(({ clamped }) => clamped) && <Notice tone="warn">{t.groups.clamped}</Notice>}
    </FormDialog>
  );
}
