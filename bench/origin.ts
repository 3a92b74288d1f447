export interface Origin {
  readonly commit: string;
  readonly machine: string;
}

/** The sentence above a table. Our commit does not affect Apache's cells, so only Odradek's cells name it. */
export function originLine(ours: readonly Origin[], all = ours): string {
  const distinct = (key: keyof Origin, cells: readonly Origin[]): string =>
    [...new Set(cells.map((cell) => cell[key]))].join(" or ");
  const machines = distinct("machine", all);
  return ours.length === 0 ? `On ${machines}.` : `Commit ${distinct("commit", ours)}, on ${machines}.`;
}
