// @tier gate
import { expect, test } from "vitest";
import { withMistakes } from "../../../test/support/simulated/mistakes.ts";

const RESTORE = "restore /b --topic t";
const unread = (partitions: string[][]) => partitions.map((values) => values.slice(1));

test.each(["recreated", "emptied", "junk"])("undoes the mistake, and then undoes that: %s", async (kind) => {
  const { source, mistakes, read, ends } = await withMistakes();
  const { options, expected } = await mistakes[kind]();
  const state = async () => [
    await read(),
    await read({ group: "g" }),
    await source.configs("t"),
    await source.topics(),
  ];
  const [before, endsBefore] = [await state(), await ends()];

  const asked = await source.odradek(RESTORE + options);
  expect(asked).toMatchObject({
    code: "ERR_USAGE",
    stderr: expect.stringMatching(/^This restore replaces topic t.*--yes/s),
  });
  expect(await state()).toEqual(before);

  const { stderr } = await source.succeed(`${RESTORE}${options} --yes`);
  expect(await state()).toEqual([expected, unread(expected), { "flush.ms": "9999" }, ["t"]]);
  expect(stderr).not.toContain("margin");
  if (kind !== "recreated") expect(await ends()).toEqual(endsBefore);

  const [, undo, saved] = /To put it back, run odradek (restore (\S+) .*)/.exec(stderr);
  expect(stderr).toContain(`save it in ${saved}.`);
  await source.succeed(`${undo} --yes`);
  expect(await state()).toEqual(before);
});
