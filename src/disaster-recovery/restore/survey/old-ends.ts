import type { Margin } from "../../../kafka/loss/resume-offset.ts";
import { must } from "../../../lib/assert.ts";
import { requireManifest } from "../../backup/format/manifest.ts";
import { readRates } from "../../backup/rates.ts";
import { findLosses } from "../../writer/loss-records.ts";
import { findOldEnds, marginFor, type ReplacedTopic } from "../plan/old-ends.ts";
import type { SelectedTopic, Selection } from "../select/selection.ts";
import { isDrill, readNotes } from "./earlier-restores.ts";
import type { Search } from "./mistakes.ts";

/** Adds where each selected partition goes on, by what the backup and the cluster know. Changes nothing. */
export async function withOldEnds(
  { transfer, manifest: known, isSource }: Search,
  { way, topics, options }: Selection,
  replaced?: ReplacedTopic,
): Promise<readonly SelectedTopic[]> {
  const { admin, host } = transfer;
  const { directory, newName, offsetGap, wholeTransactions } = options;
  // No application knows the offsets of a new name.
  if (way !== "keep-offsets" || topics.length === 0 || newName !== undefined || offsetGap === 0) return topics;
  // Applications have also seen the offsets behind a whole cut.
  const manifest = wholeTransactions === true ? await requireManifest(host.disk, directory) : known;
  const ids = new Map((await admin.cluster.topics({ internal: false })).map(({ name, id }) => [name, id]));
  const facts = await findLosses(
    admin,
    topics.map(({ name }) => name),
  );
  const copiesByName = Map.groupBy(manifest.topics, ({ name }) => name);
  const notesByName = Map.groupBy(await readNotes(transfer, directory, ids.values()), ({ topic }) => topic);

  const found = topics.map(({ name, copy: { number }, partitions }) => {
    const copy = must(manifest.topics[number - 1], "the copy");
    const copies = must(copiesByName.get(name), "the copies of its name");
    const notes = (notesByName.get(name) ?? []).filter((note) => !isDrill(note, copies)).map(({ offsets }) => offsets);
    const losses = facts?.topics.get(name);
    return findOldEnds(
      { copy, copies, isSource, losses, presentId: ids.get(name), replaced, notes },
      partitions.length,
    );
  });
  const unknown = found.flat().filter(({ isKnown }) => !isKnown);
  const chooseMargin = async (): Promise<Margin> => {
    if (offsetGap !== undefined) return { kind: "chosen", offsets: offsetGap };
    const ofCluster = isSource && facts?.fastestRate !== undefined ? [facts.fastestRate] : [];
    return marginFor(unknown, [...ofCluster, ...(await readRates(host, directory, manifest))], host.clock.wallMs());
  };
  const margin = unknown.length === 0 ? undefined : await chooseMargin();
  return topics.map((topic, index) => ({
    ...topic,
    margin,
    oldEnds: must(found[index], "the topic's ends").map(({ end, isKnown }) => ({
      knownEnd: end,
      margin: isKnown ? 0 : must(margin, "the margin").offsets,
    })),
  }));
}
