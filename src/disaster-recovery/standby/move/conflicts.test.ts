// @tier gate
import { expect, test } from "vitest";
import { moveSites } from "../../../../test/support/simulated/move-sites.ts";

const refusal = (text: string) => ({ code: "ERR_STANDBY", stderr: expect.stringContaining(text) });
const lossless = { code: 0, stdout: expect.stringContaining("Nothing was lost:") };
const CHANGELOG = "checkout-totals-changelog";
const REPARTITION = "checkout-by-user-repartition";
const SECURE = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"];

/** The application "checkout" reads shop.pay. The application "audit" reads nothing that moves. */
async function withApplication() {
  const sites = await moveSites(["shop.pay", CHANGELOG, REPARTITION, "audit-totals-changelog"]);
  for (const topic of ["shop.pay", REPARTITION]) await sites.source.commit("checkout", topic, 2);
  return sites;
}

test("a move that leaves Streams topics behind refuses before it closes anything, and its advice brings them", async () => {
  const { target, follow, takeOver, through } = await withApplication();
  await follow("--topic shop.*");
  const topics = `--topic ${REPARTITION} --topic ${CHANGELOG}`;
  const advice = `odradek standby follow DIRECTORY ${topics}\n`;
  expect(await takeOver("--dry-run")).toMatchObject({ code: 1, stderr: expect.stringContaining(advice) });
  expect(await takeOver("--without-source")).toMatchObject(refusal(topics));
  const refused = await takeOver();
  expect(refused).toMatchObject(refusal(topics));
  expect(refused.stderr).not.toMatch(/Closing|audit/);

  const second = through("/state");
  await second.follow(topics);
  expect((await takeOver("--dry-run")).stdout).toContain(`Another move still follows ${REPARTITION}, ${CHANGELOG}`);
  expect([await second.takeOver(), await takeOver()]).toMatchObject([lossless, lossless]);
  expect(await target.values(CHANGELOG)).toBe("a b");
  expect(await target.offsets("checkout")).toBe(`${REPARTITION}-0@2 shop.pay-0@2`);
});

test("a move that selects the Streams topics of its groups needs no consent", async () => {
  const { follow, takeOver } = await withApplication();
  await follow("--topic shop.* --topic checkout-.*");
  expect(await takeOver()).toMatchObject(lossless);
});

test("the Streams topics of a group that stays are not those of a moved group with a shorter name", async () => {
  const { source, follow, takeOver } = await moveSites(["shop.pay", "clicks", "shop-analytics-totals-changelog"]);
  await source.commit("shop", "shop.pay", 2);
  await source.commit("shop-analytics", "clicks", 2);
  await follow("--topic shop.pay");
  expect(await takeOver()).toMatchObject(lossless);
});

test("a changelog that appears after the last cut is noticed, even if the target has its name", async () => {
  const { source, target, operator, follow, takeOver } = await moveSites(["shop.pay"]);
  await source.commit("checkout", "shop.pay", 2);
  await follow("--topic shop.*");
  operator.kill();
  for (const site of [source, target]) await site.succeed(`topics create ${CHANGELOG} --partitions 1`);
  expect(await takeOver()).toMatchObject(refusal(CHANGELOG));
  expect(await source.configs("shop.pay")).toEqual({});
  expect((await takeOver("--force")).stdout).toMatch(/note: .*checkout-totals-changelog[^]*apart from what the notes/);
});

const DENIAL = "--principal User:intern --topic pay --deny --operation Read";

test.each([
  ["an ACL", [], "acls add --principal intern --operation Read --topic *"],
  ["its default", ["allow.everyone.if.no.acl.found=true"], undefined],
])("a denial needs consent if the target allows by %s, until it is added there", async (_, more, command) => {
  const { source, target, follow, takeOver } = await moveSites(["pay"], { settings: SECURE, targetSettings: more });
  await source.succeed(`acls add ${DENIAL}`);
  if (command !== undefined) await target.succeed(command);
  await follow("--topic pay");
  expect(await takeOver("--dry-run")).toMatchObject({ code: 1, stderr: expect.stringContaining("User:intern") });
  expect(await takeOver()).toMatchObject(refusal(`odradek acls add ${DENIAL}`));
  await target.succeed(`acls add ${DENIAL}`);
  expect(await takeOver()).toMatchObject(lossless);
});

test("a denial needs consent if the target has no authorizer", async () => {
  const sizes = { settings: SECURE, targetSettings: ["authorizer.class.name="] };
  const { source, follow, takeOver } = await moveSites(["pay"], sizes);
  await source.succeed(`acls add ${DENIAL}`);
  await follow("--topic pay");
  expect(await takeOver()).toMatchObject(refusal("Give this cluster an authorizer"));
  expect(await takeOver("--force")).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("note: The source denies"),
  });
});
