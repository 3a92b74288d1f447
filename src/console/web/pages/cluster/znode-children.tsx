import { useVirtualizer } from "@tanstack/react-virtual";
import { useRef, type ReactNode } from "react";
import { ErrorState, Link, links, SearchInput, useApi, useFormat, useParam } from "../../ui/index.ts";
import { useClusterText } from "./cluster-texts.ts";
import { SLOW } from "./parts.tsx";
import { childPath, ZnodeLabel } from "./znode-tree.tsx";
import { useZooKeeperText } from "./zookeeper-texts.ts";

/** The height of .znode-row. */
const ROW_PX = 30;
/** A request starts at a multiple of this and asks for twice as many, so it covers the rows in view. */
const STEP = 50;

/** All children of a znode. Only those in view are fetched and drawn. */
export function ZnodeChildren({ path, count }: { readonly path: string; readonly count: number }): ReactNode {
  const [t, words, format] = [useZooKeeperText(), useClusterText(), useFormat()];
  const [filter, setFilter] = useParam("filter");
  const scroller = useRef<HTMLDivElement>(null);
  const first = useApi(
    "GET /zookeeper/children",
    { path, filter, offset: 0, limit: 2 * STEP },
    { ...SLOW, keepPrevious: true },
  );
  const total = first.data?.total ?? count;
  const list = useVirtualizer({
    count: total,
    getScrollElement: () => scroller.current,
    estimateSize: () => ROW_PX,
    overscan: 5,
  });
  const rows = list.getVirtualItems();
  const offset = Math.floor((rows[0]?.index ?? 0) / STEP) * STEP;
  const { data, error } = useApi(
    "GET /zookeeper/children",
    { path, filter, offset, limit: 2 * STEP },
    { ...SLOW, keepPrevious: true },
  );
  return (
    <section>
      <div className="znode-section">
        <h3>
          {t.children} · {format.number(total)}
        </h3>
        {(count > 10 || filter !== "") && <SearchInput label={t.filterChildren} value={filter} onChange={setFilter} />}
      </div>
      {error !== null && <ErrorState error={error} />}
      {total === 0 && <p className="quiet">{words.noMatch}</p>}
      <div className="znode-children" ref={scroller} role="group" aria-label={t.children} tabIndex={0}>
        <div style={{ boxSizing: "border-box", height: list.getTotalSize(), paddingTop: rows[0]?.start }}>
          {rows.map(({ index }) => {
            const child = data?.children[index - data.offset];
            return child === undefined ? (
              <div key={index} className="znode-row znode-count">
                …
              </div>
            ) : (
              <Link key={index} className="znode-row" href={links.znode(childPath(path, child.name))}>
                <ZnodeLabel child={child} />
              </Link>
            );
          })}
        </div>
      </div>
    </section>
  );
}
