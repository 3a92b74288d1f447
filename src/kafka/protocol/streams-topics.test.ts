import { expect, test } from "vitest";
import { isRepartitionTopic, streamsOwnerOf } from "./streams-topics.ts";

const CHANGELOGS = ["shop-KSTREAM-AGGREGATE-STATE-STORE-0000000001-changelog", "shop-totals-changelog"];
const REPARTITIONS = [
  "shop-by-user-repartition",
  "shop-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000006-topic",
  "shop-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic",
  "shop-owners-subscription-registration-topic",
  "shop-owners-subscription-response-topic",
];

test("finds a group's changelogs, repartition topics and the topics of its foreign-key joins", () => {
  const others = ["shop-orders", "shop-changelog", "shopping-totals-changelog", "shop-changelog-old", "shop-a-topic"];
  const isOfShop = (topic: string) => streamsOwnerOf(topic, new Set(["shop"])) === "shop";
  expect([...CHANGELOGS, ...others, ...REPARTITIONS].filter(isOfShop)).toEqual([...CHANGELOGS, ...REPARTITIONS]);
});

test("the longest group that fits owns a topic", () => {
  const groups = new Set(["shop", "shop-eu", "shop-eu-totals"]);
  expect(streamsOwnerOf("shop-eu-totals-changelog", groups)).toBe("shop-eu");
});

test("tells repartition topics from changelogs", () => {
  expect([...CHANGELOGS, ...REPARTITIONS].filter(isRepartitionTopic)).toEqual(REPARTITIONS);
});
