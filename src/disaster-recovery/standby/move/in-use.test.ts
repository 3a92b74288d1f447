// @tier gate
import { expect, test } from "vitest";
import { moveSites } from "../../../../test/support/simulated/move-sites.ts";

test("a move takes no name that is in use, and its take-over opens only its own topics", async () => {
  const { source, target, through, logOf } = await moveSites(["shop.a", "pay", "own"]);
  const [shop, pay] = [through("/shop"), through("/pay")];
  for (const topic of ["shop.a", "own"]) await source.commit("g", topic, 2);
  await target.commit("g", "own", 1);
  expect(await shop.tryFollow("--topic shop.* --topic own")).toMatchObject({
    code: "ERR_STANDBY",
    stderr: expect.stringContaining("already uses the names own."),
  });
  await shop.follow("--topic shop.*");
  await pay.follow("--topic pay");
  await source.write("shop.a", "c");
  expect(await shop.takeOver()).toMatchObject({ code: 0, stdout: expect.stringContaining("Nothing was lost") });
  await target.write("shop.a", "d");
  for (const topic of ["pay", "own"]) await source.write(topic, "open");
  await expect(target.write("pay", "x")).rejects.toThrow("expected 44");
  expect([await logOf(target, "shop.a"), await logOf(target, "own"), await target.offsets("g")]).toEqual([
    "0..4 0=a 1=b 2=c 3=d",
    "0..1 0=x",
    "own-0@1 shop.a-0@2",
  ]);
});
