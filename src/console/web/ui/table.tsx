import { useVirtualizer } from "@tanstack/react-virtual";
import { ArrowDown, ArrowUp } from "lucide-react";
import {
  useEffect,
  useLayoutEffect,
  useMemo,
  useRef,
  useState,
  useSyncExternalStore,
  type KeyboardEvent,
  type MouseEvent,
  type ReactNode,
} from "react";
import { classes } from "./controls.tsx";
import { useCommonText } from "./messages.ts";
import { useParam } from "./navigation.ts";
import { Empty } from "./states.tsx";

export interface Column<Row> {
  readonly id: string;
  readonly header: ReactNode;
  readonly cell: (row: Row) => ReactNode;
  /** Makes the column sortable by this value. */
  readonly sort?: (row: Row) => string | number | null | undefined;
  /** Columns follow their contents, and the widest are cut first. By default, a right-aligned one is never cut. */
  readonly minWidth?: number | string;
  readonly align?: "right" | "center";
  /** Left out on a phone, so that the other columns are on the screen. */
  readonly secondary?: boolean;
  /** On a phone, a cell wraps unless this is set. */
  readonly isOneLine?: boolean;
}

interface TableProps<Row> {
  readonly label: string;
  readonly rows: readonly Row[];
  readonly columns: readonly Column<Row>[];
  readonly rowKey: (row: Row) => string | number;
  /** A column's id, with `-` before it for descending order. */
  readonly defaultSort?: string;
  /** Keeps the order in this parameter of the page's address. */
  readonly sortParam?: string;
  /** A click on a row, or Enter. */
  readonly onOpen?: (row: Row) => void;
  readonly selectedKey?: string | number | undefined;
  /** Called when the last row comes into view. */
  readonly onEnd?: () => void;
  readonly rowHeight?: number;
  readonly maxHeight?: number | string;
  readonly empty?: ReactNode;
}

const HEADER_HEIGHT = 36;
/** With more columns, a phone shows each row as a list of its cells. */
const PHONE_COLUMNS_MAX = 3;
const collator = new Intl.Collator("en", { numeric: true });
const phone = matchMedia("(width < 600px)");

function onPhoneChange(listener: () => void): () => void {
  phone.addEventListener("change", listener);
  return () => phone.removeEventListener("change", listener);
}

function sorted<Row>(rows: readonly Row[], by: Column<Row>["sort"], sign: number): readonly Row[] {
  if (by === undefined) return rows;
  return rows
    .map((row) => ({ row, value: by(row) ?? -Infinity }))
    .toSorted(
      ({ value: a }, { value: b }) =>
        sign * (typeof a === "number" && typeof b === "number" ? a - b || 0 : collator.compare(String(a), String(b))),
    )
    .map(({ row }) => row);
}

/** Widens the sizer's cells to the rendered rows, so that no column shrinks when its widest row scrolls out of view. */
function rememberWidths(table: HTMLElement, sizer: HTMLElement): void {
  const template = table.style.gridTemplateColumns;
  table.style.gridTemplateColumns = `repeat(${sizer.children.length}, max-content)`;
  const widths = getComputedStyle(table).gridTemplateColumns.split(" ");
  table.style.gridTemplateColumns = template;
  for (const [index, cell] of sizer.querySelectorAll("span").entries()) cell.style.width = widths[index] ?? "";
}

interface CellProps {
  readonly column: Omit<Column<never>, "cell">;
  readonly isStacked: boolean;
  readonly children: ReactNode;
}

function Cell({ column, isStacked, children }: CellProps): ReactNode {
  const { id, header, align, isOneLine, minWidth = align === "right" ? "max-content" : "5rem" } = column;
  const className = classes(isOneLine === true && "table-line");
  if (!isStacked || children === null)
    return (
      <div role="cell" className={className} data-align={align} style={{ minWidth }}>
        {children}
      </div>
    );
  if (id === "actions")
    return (
      <div role="cell" className="table-actions">
        {children}
      </div>
    );
  return (
    <div role="cell">
      <span className="table-label">{header}</span>
      <div className={className}>{children}</div>
    </div>
  );
}

/** Renders only the rows in view. The arrow keys move through the rows of a table that has `onOpen`. */
export function Table<Row>(props: TableProps<Row>): ReactNode {
  const { label, rowKey, defaultSort = "", sortParam, onOpen, onEnd, rowHeight = 40 } = props;
  const t = useCommonText();
  const isPhone = useSyncExternalStore(onPhoneChange, () => phone.matches);
  const columns = props.columns.filter(({ secondary = false }) => !(isPhone && secondary));
  const isStacked = isPhone && columns.length > PHONE_COLUMNS_MAX;
  const headerHeight = isStacked ? 0 : HEADER_HEIGHT;
  const [inAddress, inState] = [useParam(sortParam ?? "", defaultSort), useState(defaultSort)];
  const [order, setOrder] = sortParam === undefined ? inState : inAddress;
  const [sortId, descending] = [order.replace(/^-/, ""), order.startsWith("-")];
  // Callers build their columns anew on each render, so only the rows and the order count.
  const rows = useMemo(
    () => sorted(props.rows, props.columns.find(({ id }) => id === sortId)?.sort, descending ? -1 : 1),
    [props.rows, order],
  );
  const scroller = useRef<HTMLDivElement>(null);
  const [cursor, setCursor] = useState(-1);
  const virtual = useVirtualizer({
    count: rows.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => rowHeight,
    scrollMargin: headerHeight,
    scrollPaddingStart: headerHeight,
    overscan: 10,
  });
  // A phone measures its rows, and other screens must forget those heights.
  useLayoutEffect(() => {
    if (!isPhone) virtual.measure();
  }, [isPhone]);
  const items = virtual.getVirtualItems();
  const atEnd = items.at(-1)?.index === rows.length - 1;
  useEffect(() => {
    if (atEnd) onEnd?.();
  }, [atEnd, rows.length]);
  const sizer = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const remember = (): void => {
      if (scroller.current !== null && sizer.current !== null) rememberWidths(scroller.current, sizer.current);
    };
    remember();
    if (document.fonts.status === "loading") void document.fonts.ready.then(remember);
  }, [items[0]?.index, items.length, rows]);
  if (rows.length === 0) return props.empty ?? <Empty title={t.nothing} />;

  const onKeyDown = (event: KeyboardEvent): void => {
    if (onOpen === undefined || event.target !== event.currentTarget) return;
    if (event.key === "Enter" && rows[cursor] !== undefined) {
      event.preventDefault();
      return onOpen(rows[cursor]);
    }
    const wanted = { ArrowDown: cursor + 1, ArrowUp: cursor - 1, Home: 0, End: rows.length }[event.key];
    if (wanted === undefined) return;
    event.preventDefault();
    const next = Math.min(rows.length - 1, Math.max(0, wanted));
    setCursor(next);
    virtual.scrollToIndex(next);
  };
  const onClick = (event: MouseEvent, row: Row): void => {
    const isOwn = (event.target as Element).closest("a, button, input, select") === null;
    if (isOwn && getSelection()?.isCollapsed !== false) onOpen?.(row);
  };
  const gridTemplateColumns = isStacked ? "minmax(0, 1fr)" : `repeat(${columns.length}, auto)`;
  return (
    <div
      ref={scroller}
      role="table"
      aria-label={label}
      aria-rowcount={rows.length + 1}
      tabIndex={0}
      className={classes("table", onOpen && "table-opens", isStacked && "table-stacked")}
      style={{
        gridTemplateColumns,
        gridTemplateRows: `${headerHeight}px max-content`,
        maxHeight: props.maxHeight ?? "max(320px, 100vh - 260px)",
      }}
      onKeyDown={onKeyDown}
    >
      <div role="row" aria-rowindex={1} className="table-head" style={{ height: HEADER_HEIGHT }} hidden={isStacked}>
        {columns.map(({ id, header, sort, align }) => (
          <div
            key={id}
            role="columnheader"
            data-align={align}
            aria-sort={id === sortId ? (descending ? "descending" : "ascending") : undefined}
          >
            {sort === undefined ? (
              header
            ) : (
              <button
                type="button"
                onClick={() => setOrder((id === sortId ? !descending : align === "right") ? `-${id}` : id)}
              >
                {header}
                {id === sortId && (descending ? <ArrowDown /> : <ArrowUp />)}
              </button>
            )}
          </div>
        ))}
      </div>
      {items.length < rows.length && !isStacked && (
        <div key={rowKey(rows[0] as Row)} ref={sizer} aria-hidden className="table-sizer">
          {columns.map(({ id }) => (
            <div key={id}>
              <span />
            </div>
          ))}
        </div>
      )}
      <div
        role="rowgroup"
        style={{ height: virtual.getTotalSize(), paddingTop: (items[0]?.start ?? headerHeight) - headerHeight }}
      >
        {items.map(({ index }) => {
          const row = rows[index] as Row;
          return (
            <div
              key={isPhone ? index : rowKey(row)}
              ref={isPhone ? virtual.measureElement : undefined}
              data-index={index}
              role="row"
              aria-rowindex={index + 2}
              aria-current={rowKey(row) === props.selectedKey || undefined}
              className={classes("table-row", index === cursor && "table-cursor")}
              style={isPhone ? { minHeight: rowHeight } : { height: rowHeight }}
              onClick={(event) => onClick(event, row)}
            >
              {columns.map((column) => (
                <Cell key={column.id} column={column} isStacked={isStacked}>
                  {column.cell(row)}
                </Cell>
              ))}
            </div>
          );
        })}
      </div>
    </div>
  );
}
