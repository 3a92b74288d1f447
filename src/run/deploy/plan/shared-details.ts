/** Splits what a step does to several nodes into what they share and what is one node's own, so that a plan says each once. */

/** A line of a plan, with the lines that are indented below it. */
export interface Detail {
  readonly line: string;
  readonly parts: readonly string[];
}

export interface DetailGroup<Node> {
  /** In the step's order. */
  readonly nodes: readonly Node[];
  readonly details: readonly Detail[];
}

/** One group for each set of nodes that has something to itself, the largest first. */
export function groupDetails<Node>(nodes: readonly Node[], detailsOf: (node: Node) => Detail[]): DetailGroup<Node>[] {
  const items = new Map<string, { line: string; part: string | undefined; indexes: Set<number> }>();
  for (const [index, node] of nodes.entries())
    for (const { line, parts } of detailsOf(node))
      for (const part of parts.length === 0 ? [undefined] : parts) {
        const key = JSON.stringify([line, part]);
        const item = items.get(key) ?? { line, part, indexes: new Set() };
        items.set(key, item);
        item.indexes.add(index);
      }

  const groups = new Map<string, { nodes: Node[]; partsByLine: Map<string, string[]> }>();
  for (const { line, part, indexes } of items.values()) {
    const key = [...indexes].join();
    const group = groups.get(key) ?? {
      nodes: nodes.filter((_, index) => indexes.has(index)),
      partsByLine: new Map<string, string[]>(),
    };
    groups.set(key, group);
    group.partsByLine.set(line, (group.partsByLine.get(line) ?? []).concat(part ?? []));
  }
  return Array.from(groups.values(), (group) => ({
    nodes: group.nodes,
    details: Array.from(group.partsByLine, ([line, parts]) => ({ line, parts })),
  })).toSorted((a, b) => b.nodes.length - a.nodes.length);
}
