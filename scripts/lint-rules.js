// The project's own rules for oxlint, which .oxlintrc.json loads.

/** JavaScript's functions that take any number of arguments, and what takes a list in their place. */
const REPLACEMENTS = new Map([
  ["max", "maxOf in src/lib/collections/lists.ts"],
  ["min", "minOf in src/lib/collections/lists.ts"],
  ["push", "pushAll in src/lib/collections/lists.ts"],
  ["unshift", "unshiftAll in src/lib/collections/lists.ts"],
  ["splice", "an array literal"],
  ["toSpliced", "an array literal"],
  ["of", "from()"],
  ["concat", "flat()"],
  ["assign", "a loop"],
  ["fromCharCode", "map() and join()"],
  ["fromCodePoint", "map() and join()"],
]);

const methodName = (node) => (node?.type === "MemberExpression" ? node.property.name : undefined);

/** The function that gets a list's items as its arguments in this call, if any. */
function receiverOfList({ callee, arguments: args }) {
  if (methodName(callee) === "apply") return callee.object.name === "Reflect" ? args[0] : callee.object;
  return args.some(({ type }) => type === "SpreadElement") ? callee : undefined;
}

const noListAsArguments = {
  create: (context) => ({
    CallExpression(node) {
      const name = methodName(receiverOfList(node));
      if (!REPLACEMENTS.has(name)) return;
      context.report({
        node,
        message: `A long list overflows the stack as the arguments of ${name}(). Use ${REPLACEMENTS.get(name)}.`,
      });
    },
  }),
};

/** Names that hold text for people. */
const PROSE = /^(message|reason|warning|failures|advice)$|[a-z](Message|Reason|Warning|Advice)$/;
const STRING_SEARCHES = new Set(["includes", "startsWith", "endsWith", "indexOf", "search", "match", "matchAll"]);
const PATTERN_SEARCHES = new Set(["test", "exec"]);

/** Sees through `a?.b`, `a ?? ""` and calls such as `a.toLowerCase()`. */
function isProse(node) {
  switch (node?.type) {
    case "Identifier":
      return PROSE.test(node.name);
    case "MemberExpression":
      return !node.computed && isProse(node.property);
    case "ChainExpression":
      return isProse(node.expression);
    case "LogicalExpression":
      return isProse(node.left);
    case "CallExpression":
      return isProse(node.callee) || isProse(node.callee.object);
    default:
      return false;
  }
}

const noMessageMatching = {
  create: (context) => ({
    CallExpression(node) {
      const name = methodName(node.callee);
      const isSearch = STRING_SEARCHES.has(name)
        ? isProse(node.callee.object)
        : PATTERN_SEARCHES.has(name) && isProse(node.arguments[0]);
      if (!isSearch) return;
      context.report({
        node,
        message:
          "Rewording the message would change this decision. Test a code, a class or a tag. " +
          "If another program wrote the text, disable this rule for the line, and say so.",
      });
    },
  }),
};

export default {
  meta: { name: "odradek" },
  rules: { "no-list-as-arguments": noListAsArguments, "no-message-matching": noMessageMatching },
};
