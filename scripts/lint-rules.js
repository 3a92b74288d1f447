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
const PROSE = /^(message|reason|warning|problem|notice|failures|advice)$|[a-z](Message|Reason|Warning|Advice)$/;
const PROSE_LIST = /^(messages|reasons|warnings|problems|notices|failures)$/;
const STRING_SEARCHES = new Set(["includes", "startsWith", "endsWith", "indexOf", "search", "match", "matchAll"]);
const PATTERN_SEARCHES = new Set(["test", "exec"]);

/** As `line` is in `problems.find((line) => …)`. */
function isItemOfProseList(identifier) {
  for (let scope = identifier.parent; scope; scope = scope.parent) {
    if (scope.type !== "ArrowFunctionExpression" || scope.params[0]?.name !== identifier.name) continue;
    const list = scope.parent.callee?.object;
    return PROSE_LIST.test(methodName(list) ?? list?.name ?? "");
  }
  return false;
}

const isSentence = (node) => node.type === "Literal" && typeof node.value === "string" && node.value.includes(" ");

/** Sees through `a?.b`, `a ?? ""` and calls such as `a.toLowerCase()`. */
function isProse(node) {
  switch (node?.type) {
    case "Identifier":
      return PROSE.test(node.name) || isItemOfProseList(node);
    case "MemberExpression":
      return !node.computed && isProse(node.property);
    case "ChainExpression":
      return isProse(node.expression);
    case "LogicalExpression":
      return isProse(node.left);
    case "CallExpression":
      if (node.callee.name === "String") return node.arguments[0]?.name === "error";
      return isProse(node.callee) || isProse(node.callee.object);
    default:
      return false;
  }
}

const REWORDING =
  "Rewording the message would change this decision. Test a code, a class or a tag. " +
  "If another program wrote the text, disable this rule for the line, and say so.";

const noMessageMatching = {
  create: (context) => ({
    CallExpression(node) {
      const name = methodName(node.callee);
      const isSearch = STRING_SEARCHES.has(name)
        ? isProse(node.callee.object)
        : PATTERN_SEARCHES.has(name) && isProse(node.arguments[0]);
      if (isSearch) context.report({ node, message: REWORDING });
    },
    BinaryExpression(node) {
      const isComparison = node.operator === "===" || node.operator === "!==";
      if (isComparison && isProse(node.left) && isSentence(node.right)) context.report({ node, message: REWORDING });
    },
  }),
};

export default {
  meta: { name: "odradek" },
  rules: { "no-list-as-arguments": noListAsArguments, "no-message-matching": noMessageMatching },
};
