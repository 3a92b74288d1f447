// @tier release
import { expect, test } from "vitest";
import { backupClusters, renumberRestores } from "../../../test/support/simulated/backup-clusters.ts";
import { withMistakes } from "../../../test/support/simulated/mistakes.ts";
import { standbySites, TAKE_OVER } from "../../../test/support/simulated/standby-sites.ts";
import { resumeTopics } from "../../admin/retention/resume.ts";
import { surveyRetention } from "../../admin/retention/survey.ts";

/** Protection must not stop the tools that bring data back. */

const PROTECTED = { "odradek.protected": "true" };
const protection = (isOn: boolean): string => `topics alter t --set odradek.protected=${isOn}`;

test.each([false, true])("a restore brings a protected topic back, renumbering: %s", async (renumbers) => {
  const { source, target } = await backupClusters();
  if (renumbers) renumberRestores();
  await source.succeed("topics create t -p 1 -c retention.ms=86400000 -c cleanup.policy=compact,delete");
  await source.write("t", "a b c");
  await source.succeed("topics trim t --before-offset 1");
  await source.succeed(protection(true));
  await source.succeed("backup /b");
  await target.succeed("restore /b");
  expect([await target.values("t"), await target.configs("t")]).toEqual(["b c", await source.configs("t")]);
});

test.each(["recreated", "emptied", "junk"])(
  "a topic that was protected after the mistake is replaced: %s",
  async (kind) => {
    const { source, mistakes, read } = await withMistakes();
    const { options, expected } = await mistakes[kind]();
    await source.succeed(protection(true));
    await source.succeed(`restore /b --topic t${options} --yes`);
    expect(await read()).toEqual(expected);
    expect(await source.configs("t")).toMatchObject(PROTECTED);
  },
);

test("restored configs that keep less are suspended, and can be confirmed", async () => {
  const { source, world } = await backupClusters();
  await source.succeed("topics create t -p 1 -c retention.ms=86400000");
  await source.succeed("backup /b");
  await source.succeed(`${protection(true)} --set retention.ms=-1`);
  await source.succeed("restore /b --topic t --metadata-only");
  expect(await source.odradek("topics alter t --set retention.ms=5")).toMatchObject({ code: "POLICY_VIOLATION" });
  const { topics } = await world.settle(surveyRetention(source.admin, ["t"], source.admin.client.host.clock.wallMs()));
  expect(await world.settle(resumeTopics(source.admin.cluster, topics, () => undefined))).toEqual([]);
  expect(await source.configs("t")).toEqual({ ...PROTECTED, "retention.ms": "86400000" });
});

test("a standby follows what happens between two protections, and protects the topic after a take-over", async () => {
  const { source, target, follow, caughtUp, logOf } = await standbySites({});
  for (const name of ["t", "gone"]) await source.succeed(`topics create ${name} -p 1 -c odradek.protected=true`);
  await source.write("t", "a b");
  await follow();
  await source.succeed("topics alter gone --unset odradek.protected");
  await source.succeed("topics delete gone");
  await source.succeed(protection(false));
  await source.succeed("topics trim t --before-offset 1");
  await source.succeed(`${protection(true)} --set retention.ms=86400000`);
  expect(await caughtUp()).toMatchObject({ ok: true, notices: [] });
  expect([await target.topics(), await logOf(target, "t")]).toEqual([["t"], "1..2 1=b"]);
  await target.succeed(TAKE_OVER);
  expect(await target.configs("t")).toMatchObject({ ...PROTECTED, "retention.ms": "86400000" });
  expect(await target.odradek("topics delete t")).toMatchObject({ code: 1 });
});
