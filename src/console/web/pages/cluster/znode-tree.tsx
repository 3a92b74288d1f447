import { useEffect, useRef, useState, type KeyboardEvent, type ReactNode } from "react";
import { useApi, useFormat, type OutputOf } from "../../ui/index.ts";
import { SLOW } from "./parts.tsx";
import { useZnodeText } from "./znode-texts.ts";
import { useZooKeeperText } from "./zookeeper-texts.ts";

export type Child = OutputOf<"GET /zookeeper/children">["children"][number];

/** The rest are in the list beside the tree. */
const BRANCHES_MAX = 30;

export function childPath(parent: string, name: string): string {
  return `${parent === "/" ? "" : parent}/${name}`;
}

/** "/a/b" gives "/a" and "/a/b". */
export function pathsTo(path: string): string[] {
  const names = path.split("/").slice(1).filter(Boolean);
  return names.map((_name, index) => `/${names.slice(0, index + 1).join("/")}`);
}

/** A znode's name beside its meaning. */
export function ZnodeLabel({ child }: { readonly child: Child }): ReactNode {
  const [texts, t, format] = [useZnodeText(), useZooKeeperText(), useFormat()];
  return (
    <>
      <span className="znode-name">{child.name}</span>
      {child.children > 1 && <span className="znode-count">({format.number(child.children)})</span>}
      {child.isEphemeral && <span className="znode-count znode-ephemeral">{t.ephemeral}</span>}
      <span className="znode-gloss">{child.meaning && texts[child.meaning.kind][0]}</span>
    </>
  );
}

interface TreeState {
  readonly selected: string;
  readonly open: ReadonlySet<string>;
  readonly select: (path: string) => void;
  readonly setOpen: (path: string, isOpen: boolean) => void;
}

/** Has the keys of the WAI-ARIA tree view. */
export function ZnodeTree({ selected, select }: Pick<TreeState, "selected" | "select">): ReactNode {
  const t = useZooKeeperText();
  const [open, setAllOpen] = useState<ReadonlySet<string>>(new Set(["/brokers", "/brokers/ids"]));
  useEffect(() => setAllOpen((before) => new Set([...before, ...pathsTo(selected).slice(0, -1)])), [selected]);
  const setOpen = (path: string, isOpen: boolean): void =>
    setAllOpen((before) => new Set(isOpen ? [...before, path] : [...before].filter((other) => other !== path)));

  const onKeyDown = (event: KeyboardEvent<HTMLElement>): void => {
    if (event.altKey || event.ctrlKey || event.metaKey) return;
    const items = [...event.currentTarget.querySelectorAll<HTMLElement>("[role=treeitem]")];
    const index = items.findIndex((item) => item === event.target);
    const item = items[index];
    const path = item?.dataset["path"] ?? "/";
    const expanded = item?.getAttribute("aria-expanded");
    const keys: Readonly<Record<string, () => void>> = {
      ArrowDown: () => items[index + 1]?.focus(),
      ArrowUp: () => items[index - 1]?.focus(),
      Home: () => items[0]?.focus(),
      End: () => items.at(-1)?.focus(),
      ArrowRight: () => (expanded === "false" ? setOpen(path, true) : expanded === "true" && items[index + 1]?.focus()),
      ArrowLeft: () =>
        expanded === "true" ? setOpen(path, false) : item?.parentElement?.closest<HTMLElement>("li")?.focus(),
      Enter: () => select(path),
      " ": () => select(path),
    };
    if (keys[event.key] === undefined) return;
    event.preventDefault();
    keys[event.key]?.();
  };

  return (
    <ul className="znode-tree" role="tree" aria-label={t.tree} tabIndex={0} onKeyDown={onKeyDown}>
      <Branches parent="/" tree={{ selected, open, select, setOpen }} />
    </ul>
  );
}

function Branches({ parent, tree }: { readonly parent: string; readonly tree: TreeState }): ReactNode {
  const t = useZooKeeperText();
  const { data } = useApi(
    "GET /zookeeper/children",
    { path: parent, limit: BRANCHES_MAX },
    { ...SLOW, keepPrevious: true },
  );
  if (data === undefined) return null;
  const more = data.total - data.children.length;
  return (
    <>
      {data.children.map((child) => (
        <Branch key={child.name} path={childPath(parent, child.name)} child={child} tree={tree} />
      ))}
      {more > 0 && (
        <li role="treeitem" aria-selected={false} tabIndex={-1} data-path={parent}>
          <div className="znode-row" onClick={() => tree.select(parent)}>
            <span className="znode-twist" />
            <span className="znode-count">{t.more(more)}</span>
          </div>
        </li>
      )}
    </>
  );
}

function Branch({ path, child, tree }: { path: string; child: Child; tree: TreeState }): ReactNode {
  const row = useRef<HTMLDivElement>(null);
  const isSelected = path === tree.selected;
  const isOpen = child.children > 0 && tree.open.has(path);
  useEffect(() => {
    const list = row.current?.closest("[role=tree]");
    if (!isSelected || !row.current || !list) return;
    // scrollIntoView would also move the page, away from the znode's data.
    const [own, box] = [row.current.getBoundingClientRect(), list.getBoundingClientRect()];
    list.scrollBy(0, Math.min(0, own.top - box.top) + Math.max(0, own.bottom - box.bottom));
  }, [isSelected]);
  return (
    <li
      role="treeitem"
      aria-selected={isSelected}
      aria-expanded={child.children > 0 ? isOpen : undefined}
      tabIndex={-1}
      data-path={path}
    >
      <div
        ref={row}
        className="znode-row"
        onClick={() => {
          tree.select(path);
          tree.setOpen(path, true);
        }}
      >
        <span
          className="znode-twist"
          onClick={(event) => {
            event.stopPropagation();
            tree.setOpen(path, !isOpen);
          }}
        />
        <ZnodeLabel child={child} />
      </div>
      {isOpen && (
        <ul role="group">
          <Branches parent={path} tree={tree} />
        </ul>
      )}
    </li>
  );
}
