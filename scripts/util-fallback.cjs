// Stands in for node:util in the separate libraries. Node.js 21 has no styleText that takes a list of styles, so its
// prompts have no colours.
const util = require("util");

module.exports = process.versions.node.startsWith("21.") ? { ...util, styleText: (_styles, text) => text } : util;
