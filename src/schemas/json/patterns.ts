/** Java's names for classes of ASCII characters. */
const POSIX_CLASSES: Readonly<Record<string, string>> = {
  Lower: "a-z",
  Upper: "A-Z",
  Alpha: "a-zA-Z",
  Digit: "0-9",
  Alnum: "a-zA-Z0-9",
  XDigit: "0-9a-fA-F",
  Punct: "!-/:-@\\[-`{-~",
  Graph: "!-~",
  Print: " -~",
  Blank: " \\t",
  Space: " \\t-\\r",
  Cntrl: "\\x00-\\x1f\\x7f",
};
const JAVA_TOKEN =
  /\\Q[^]*?(?:\\E|$)|\\[pP]\{\w+\}|\\x..|\\u....|\\k<\w+>|\\[^]|\(\?<\w+>|\(\?[a-zA-Z]*(?:-[a-z]+)?[:)]|\(\?>|[*+?}]\+|[^]/g;

/** The pattern as the validator can compile it. Undefined if it is valid neither in JavaScript nor in Java. */
export function usablePattern(pattern: string): string | undefined {
  const spellings = [pattern, forUnicodeMode(pattern), forUnicodeMode(fromJava(pattern))];
  return spellings.find((one) => compiles(one, "u")) ?? [pattern, fromJava(pattern)].find((one) => compiles(one, ""));
}

function compiles(source: string, flags: string): boolean {
  try {
    RegExp(source, flags);
    return true;
  } catch {
    return false;
  }
}

/** The validator compiles patterns in Unicode mode, which rejects needless escapes and `[\w-.]`. */
function forUnicodeMode(value: string): string {
  return value.replace(/\\[wdsWDS]-(?=[^\]])|\\[^]/g, (escape, at: number) => {
    const isInClass = value.lastIndexOf("[", at) > value.lastIndexOf("]", at);
    if (escape.length === 3) return isInClass ? `${escape.slice(0, 2)}\\x2d` : escape;
    return /[-_ !"#%&',:;<=>@`~]/.test(escape.slice(1)) ? `\\x${escape.charCodeAt(1).toString(16)}` : escape;
  });
}

/** Confluent's registry has Java's patterns: with flags such as `(?i)`, possessive quantifiers and further escapes. */
function fromJava(pattern: string): string {
  /** The flags of each open group. */
  const groups = [""];
  /** The members of the open character class. */
  let members: string[] | undefined;
  const has = (flag: string): boolean => groups.at(-1)?.includes(flag) === true;
  const otherCase = (token: string): string =>
    has("i") && /^[a-z]$/i.test(token) ? String.fromCodePoint((token.codePointAt(0) ?? 0) ^ 0x20) : "";
  const literal = (char: string): string =>
    otherCase(char) === "" ? char.replace(/[$(-+./?[-^{-}]/, "\\$&") : `[${char}${otherCase(char)}]`;

  function inClass(token: string, all: string[]): string {
    if (token !== "]") {
      const name = /^\\p\{(\w+)/.exec(token)?.[1] ?? "";
      all.push(Object.hasOwn(POSIX_CLASSES, name) ? (POSIX_CLASSES[name] ?? "") : token.replace("{Is", "{"));
      return "";
    }
    members = undefined;
    // Letters and their ranges again, in the other case.
    const others = all.map((one) => otherCase(one) || (one === "-" ? one : " ")).join("");
    const added = (others.match(/\w(?:-\w)?/g) ?? []).join("");
    return `${all.join("").replace(/(?<!\\)-$/, "\\x2d")}${added}]`;
  }

  return pattern.replace(JAVA_TOKEN, (token) => {
    if (members !== undefined) return inClass(token, members);
    const [, on, off = "", end] = /^\(\?([ims]*)(?:-([ims]+))?([:)])$/.exec(token) ?? [];
    if (on !== undefined) {
      const outer = (end === ")" ? groups.pop() : groups.at(-1)) ?? "";
      groups.push((outer + on).replace(/./g, (flag) => (off.includes(flag) ? "" : flag)));
      return end === ")" ? "" : "(?:";
    }
    if (token.startsWith("(")) groups.push(groups.at(-1) ?? "");
    if (token === ")") groups.pop();
    if (token === "[") members = [];
    if (token.startsWith("\\Q")) return token.replace(/^\\Q|\\E$/g, "").replace(/[^]/g, literal);
    const [, sign, name = ""] = /^\\([pP])\{(\w+)/.exec(token) ?? [];
    if (Object.hasOwn(POSIX_CLASSES, name)) return `[${sign === "P" ? "^" : ""}${POSIX_CLASSES[name]}]`;
    if (sign !== undefined) return token.replace("{Is", "{");
    if (/^[*+?}]\+$/.test(token)) return token.slice(0, 1);
    if (token === "." && has("s")) return "[^]";
    if (has("m") && (token === "^" || token === "$")) return token === "^" ? "(?<=^|\\n)" : "(?=$|\\n)";
    if (otherCase(token) !== "") return literal(token);
    return { "(?>": "(?:", "\\A": "^", "\\z": "$", "\\Z": "$", "\\h": "[ \\t]" }[token] ?? token;
  });
}
