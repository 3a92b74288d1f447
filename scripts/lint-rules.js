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

export default { meta: { name: "odradek" }, rules: { "no-list-as-arguments": noListAsArguments } };
