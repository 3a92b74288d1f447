import type { ReactNode } from "react";
import { unescapedJson } from "../../../../lib/text/json-escapes.ts";
import type { Part } from "../../../../schemas/format-names.ts";
import type { Payload, RecordView } from "../../../views/record-formats.ts";
import type { RecordRow } from "../../../views/record-rows.ts";
import { timestampText } from "../../../zoned-time.ts";
import { Badge, classes, Table, useFormat, type Column } from "../../ui/index.ts";
import { useFormatText } from "./format-texts.ts";
import { bytesOf, contentOf, hexOf, isBinary, textOf, visible } from "./payload.ts";
import { useText } from "./texts.ts";

export interface OpenRecord {
  /** `partition-offset` of the record whose details are shown. */
  readonly open: string;
  readonly onOpen: (id: string) => void;
}

interface RecordTableProps extends OpenRecord {
  readonly records: readonly RecordRow[];
  /** The fields whose cells the records have. They take the place of the value. */
  readonly columns: readonly string[];
  readonly empty: ReactNode;
}

const idOf = ({ partition, offset }: RecordView): string => `${partition}-${offset}`;

export function RecordTable({ records, columns, empty, open, onOpen }: RecordTableProps): ReactNode {
  const t = useText();
  const format = useFormat();
  const narrow = open !== "";
  const hasEnvelopes = records.some(({ connect }) => connect?.value !== undefined);
  const valueColumn: Column<RecordRow> = {
    id: "value",
    header: t.records.value,
    isOneLine: true,
    cell: (row) => <PartCell row={row} part="value" />,
  };
  return (
    <Table
      label={t.records.title}
      rows={records}
      rowKey={idOf}
      rowHeight={34}
      selectedKey={open}
      onOpen={(record) => onOpen(idOf(record))}
      maxHeight="max(320px, 100vh - 365px)"
      empty={empty}
      columns={[
        ...(narrow
          ? []
          : [
              {
                id: "time",
                secondary: true,
                header: t.records.time,
                minWidth: "max-content",
                cell: (one: RecordView) => <span className="mono muted">{timestampText(one.timestamp)}</span>,
              },
            ]),
        {
          id: "partition",
          secondary: true,
          header: t.common.partition,
          align: "right",
          cell: ({ partition }) => partition,
        },
        { id: "offset", secondary: true, header: t.records.offset, align: "right", cell: ({ offset }) => offset },
        {
          id: "key",
          header: t.records.key,
          minWidth: "6rem",
          isOneLine: true,
          cell: (row) => (
            <>
              {row.transaction && <Badge tone="bad">{t.records.marks[row.transaction]}</Badge>}
              {row.transaction && " "}
              <PartCell row={row} part="key" />
            </>
          ),
        },
        ...(columns.length === 0
          ? [valueColumn]
          : columns.map((field, index) => fieldColumn(field, index, hasEnvelopes))),
        ...(narrow
          ? []
          : [
              {
                id: "size",
                secondary: true,
                header: t.records.size,
                align: "right" as const,
                cell: ({ value }: RecordView) => <span className="muted">{format.bytes(value?.bytes ?? 0)}</span>,
              },
            ]),
      ]}
    />
  );
}

function fieldColumn(field: string, index: number, hasEnvelopes: boolean): Column<RecordRow> {
  return {
    id: `field ${field}`,
    header: <span title={field}>{visible(field.replace(hasEnvelopes ? /^value\.(payload\.)?/ : /^value\./, ""))}</span>,
    isOneLine: true,
    cell({ cells }) {
      const payload = cells?.[index];
      return payload ? <Inline payload={payload} /> : <span className="muted">–</span>;
    },
  };
}

function PartCell({ row, part }: { readonly row: RecordRow; readonly part: Part }): ReactNode {
  const t = useText();
  const payload = row.connect?.[part];
  if (payload === undefined) return <Inline payload={row[part]} />;
  return (
    <>
      <span className="data-tag" title={t.records.envelope(`${part}.payload`)}>
        payload
      </span>
      <Inline payload={payload} />
    </>
  );
}

const LONG_BYTES = 8;

/** Why the data was not decoded, if it should have been. */
export function useDecodingProblem(payload: Payload | null): string | undefined {
  const [t, words] = [useText(), useFormatText()];
  const decoded = payload?.format ?? payload?.schema;
  if (decoded === undefined || !("problem" in decoded)) return undefined;
  if ("name" in decoded) return `${words.misfit(decoded.name)} ${decoded.problem}`;
  const problem = `${t.records.notDecoded(decoded.id)} ${decoded.problem}`;
  return payload?.bytes === LONG_BYTES ? `${words.mayBeLong} ${problem}` : problem;
}

/** One line. Null, empty and binary data are marked, so that no text can be mistaken for them. */
export function Inline({ payload }: { readonly payload: Payload | null }): ReactNode {
  const t = useText();
  const words = useFormatText();
  const problem = useDecodingProblem(payload);
  if (payload === null) return <span className="data-tag">null</span>;
  if (payload.bytes === 0) return <span className="data-tag">{t.records.empty}</span>;
  const content = contentOf(payload);
  if (content !== undefined)
    return (
      <>
        <span className={classes("data-tag", content.isGuess && "data-guess")}>
          {content.isGuess ? words.guess : content.name}
        </span>
        {content.possibleFramings && <span className="data-tag data-guess">{words.guess}</span>}
        {content.unknownFields && <span className="data-tag data-guess">{words.partial}</span>}
        <Inline payload={content.shown} />
      </>
    );
  const binary = isBinary(payload);
  return (
    <span className="mono" title={problem}>
      {binary && <span className="data-tag">hex</span>}
      {binary
        ? hexOf(bytesOf(payload))
        : textOf(payload).trim() === ""
          ? visible(JSON.stringify(payload.data))
          : unescapedJson(textOf(payload))}
      {payload.truncated && "…"}
    </span>
  );
}
