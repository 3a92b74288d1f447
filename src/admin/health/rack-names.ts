import { someOf } from "../../lib/text/wording.ts";
import { warning, type Finding } from "../finding.ts";

/** Kafka compares racks exactly, so two spellings of one room can put a quorum, or all replicas, into that room. */
export function similarRackFindings(racks: readonly string[]): Finding[] {
  const spellings = [...Map.groupBy([...new Set(racks)].toSorted(), withoutSpelling).values()];
  return spellings
    .filter(({ length }) => length > 1)
    .map((names) =>
      warning(
        "similar-racks",
        `The racks ${someOf(names.map((name) => JSON.stringify(name)))} differ only by case, width or blanks, ` +
          "but count as different racks.",
        "If they are one room, give its servers the same name. Otherwise its loss can stop the quorum, or take all replicas.",
      ),
    );
}

function withoutSpelling(name: string): string {
  return name
    .normalize("NFKC")
    .replaceAll(/[\p{White_Space}\p{Default_Ignorable_Code_Point}]/gu, "")
    .toLowerCase();
}
