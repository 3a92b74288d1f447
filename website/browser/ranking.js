import { isChinese, partsOf, processTerm, splitName, tokenize, wordsOf } from "./terms.js";

const RESULTS_MAX = 20;
const RESULTS_PER_PAGE_MAX = 2;
/** A query of this many words is usually a part of a message. */
const PHRASE_WORDS_MIN = 3;
const PHRASE_BOOST = 4;
const EXCERPT_LENGTH = 180;
const EXCERPT_LEAD = 40;

/** Words for the same trouble, of which a reader and a page may each choose another. */
const RELATED = [
  ["fail", "lost", "died", "dead", "crash"],
  ["stuck", "stall", "hang"],
].map((words) => words.map(processTerm));

/** Adds the first word of its group to a query's word. */
function withRelated(word) {
  const term = processTerm(word);
  const usual = RELATED.find((terms) => terms.includes(term))?.[0];
  return usual === undefined || usual === term ? term : [usual, term];
}

/** Many pages have no translation, so these words also find their English counterparts. */
const TRANSLATIONS = {
  磁盘: "disk",
  满: "full",
  消费者: "consumer",
  卡住: "stuck",
  内存: "memory",
  再均衡: "rebalance",
  告警: "alert",
};

/** Java names an error NotEnoughReplicasException, and the manual NOT_ENOUGH_REPLICAS. */
function withOtherSpellings(word) {
  const exception = /^(.+)Exception$/.exec(word)?.[1];
  if (exception !== undefined) return [word, exception, splitName(exception).join("_")];
  return /^[a-z]+(-[a-z]+)+$/i.test(word) ? partsOf(word) : word;
}

/**
 * The many ways to say that one server has failed, and the words in the title of the page for that. Otherwise the steps for
 * the loss of several servers, which rewrite ZooKeeper's data, could come first.
 */
const ONE_SERVER_FAILED = [
  [/\b(?:crashed|dead|lost a) (?:server|node|machine|host|broker)\b/i, "server fails"],
  [/[三五35][台个](?:服务器|节点|机器|主机|broker)(?:丢失|丢|挂|宕机|坏)了?一[台个]/i, "服务器故障处理"],
  [
    /\b(?:server|node|machine|host|broker) (?:is |has |was )?(?:crash(?:ed)?|died|dead|down|lost|failed)\b/i,
    "server fails",
  ],
  [
    /(?<!(?:[两二三多几2-9][台个]|所有|全部)的?\s*)(?:服务器|节点|机器|主机|broker)\s*(?:(?:丢失|挂掉|宕机|崩溃|故障)了?|[丢挂坏](?:了|$))/i,
    "服务器故障处理",
  ],
];

function wordsOfQuery(typed) {
  const query = ONE_SERVER_FAILED.reduce((text, [phrase, title]) => text.replace(phrase, title), typed);
  const translated = Object.entries(TRANSLATIONS).flatMap(([chinese, english]) =>
    query.includes(chinese) ? english : [],
  );
  return [...translated, ...wordsOf(query).flatMap(withOtherSpellings)];
}

/** The index knows nothing of the order of words. */
function boostOfPhrase({ place, body }, query) {
  const phrase = query.trim().toLowerCase();
  const isItsCommand = [phrase, `odradek ${phrase}`].some(
    (name) => name.startsWith("odradek ") && place.endsWith(` › ${name}`),
  );
  if (isItsCommand) return PHRASE_BOOST;
  return phrase.split(" ").length >= PHRASE_WORDS_MIN && body.toLowerCase().includes(phrase) ? PHRASE_BOOST : 1;
}

const pageOf = ({ id }) => id.split("#")[0];

/** The best sections for a query. Those in the reader's language come first, other things being equal. */
export function findSections(index, query, language) {
  const options = {
    boost: { title: 2, heading: 3, name: 2, referrals: 1.5 },
    tokenize: wordsOfQuery,
    processTerm: withRelated,
    // The last word may be unfinished.
    prefix: (term, at, terms) => at === terms.length - 1 && (term.length > 2 || isChinese(term)),
    boostDocument: (_id, _term, section) =>
      section.weight * (section.language === language ? 1 : 0.6) * boostOfPhrase(section, query),
  };
  const exact = index.search(query, options);
  const found = exact.length > 0 ? exact : index.search(query, { ...options, tokenize, fuzzy: 0.25 });
  const counts = new Map();
  const isAmongFirstOfPage = (section) => {
    counts.set(pageOf(section), (counts.get(pageOf(section)) ?? 0) + 1);
    return counts.get(pageOf(section)) <= RESULTS_PER_PAGE_MAX;
  };
  return found.filter(isAmongFirstOfPage).slice(0, RESULTS_MAX);
}

/** The words of a text that match these terms of the index, as they are written there. */
export function matchesIn(text, terms) {
  return [...new Set(tokenize(text))].filter((word) => terms.includes(processTerm(word)));
}

/** A part of the section's line that has the most matches. */
export function excerptOf({ body, terms }) {
  const lines = body.split("\n").map((text) => ({ text, matches: matchesIn(text, terms) }));
  const { text, matches } = lines.reduce((best, line) => (line.matches.length > best.matches.length ? line : best));
  const first = matches.length === 0 ? 0 : text.indexOf(matches[0]);
  const start = first < EXCERPT_LENGTH / 2 ? 0 : first - EXCERPT_LEAD;
  const end = start + EXCERPT_LENGTH;
  return (start > 0 ? "…" : "") + text.slice(start, end) + (end < text.length ? "…" : "");
}
