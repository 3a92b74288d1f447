// Node.js 20 and 22 cannot parse `await using`, so it is compiled away.
export default { oxc: { target: "node20" }, esbuild: { target: "node20" } };
