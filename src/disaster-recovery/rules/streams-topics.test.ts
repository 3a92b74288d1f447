import { expect, test } from "vitest";
import { isRepartitionTopic, streamsTopicsOf } from "./streams-topics.ts";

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
  expect(streamsTopicsOf("shop", [...CHANGELOGS, ...others, ...REPARTITIONS])).toEqual([
    ...CHANGELOGS,
    ...REPARTITIONS,
  ]);
});

test("tells repartition topics from changelogs", () => {
  expect([...CHANGELOGS, ...REPARTITIONS].filter(isRepartitionTopic)).toEqual(REPARTITIONS);
});
