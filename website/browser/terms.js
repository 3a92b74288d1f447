import { stemmer } from "stemmer";

/** Splits text into search terms. The build uses it for the pages, and the browser for the query. */

/** A run of Chinese characters, or a word or option with the parts that dots, hyphens and underscores join to it. */
const WORD = /\p{Script=Han}+|(?:--)?[\p{Script=Latin}\d]+(?:[._-][\p{Script=Latin}\d]+)*/gu;
const IGNORED = new Set("a an and are do does how i in is it my of on or the to what 怎么 如何 什么".split(" "));
/** The forms that the stemmer does not join. */
const IRREGULAR = new Map(Object.entries({ lost: "lose", loss: "lose", failure: "fail", recovery: "recover" }));

export const isChinese = (word) => /\p{Script=Han}/u.test(word);

/**
 * Chinese has no spaces, so each pair of neighbouring characters is a term. A dictionary would lack our technical words, and
 * the browser's could split a query differently from the build's.
 */
function pairsOf(run) {
  const characters = Array.from(run);
  return characters.length === 1 ? characters : characters.slice(1).map((second, at) => characters[at] + second);
}

export const splitName = (name) => name.split(/[._-]+|(?<=[a-z])(?=[A-Z][a-z])/).filter((part) => part !== "");

/** A name such as min.insync.replicas or OdradekUnderReplicated is found whole, and by each part. */
export function partsOf(word) {
  return [...new Set([...splitName(word), word.replace(/^--/, ""), word])];
}

/** Keeps names whole. */
export function wordsOf(text) {
  return (text.match(WORD) ?? []).flatMap((word) => (isChinese(word) ? pairsOf(word) : word));
}

export const tokenize = (text) => wordsOf(text).flatMap(partsOf);

export function processTerm(token) {
  const word = token.toLowerCase();
  if (IGNORED.has(word)) return null;
  return /^[a-z]+$/.test(word) ? stemmer(IRREGULAR.get(word) ?? word) : word;
}

export const INDEX_OPTIONS = {
  fields: ["title", "heading", "name", "referrals", "body"],
  storeFields: ["place", "body", "language", "weight"],
  tokenize: (text, field) => (field === "name" ? wordsOf(text) : tokenize(text)),
  processTerm,
};
