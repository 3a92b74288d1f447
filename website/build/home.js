import { parse, render, sectionsOf } from "./markdown.js";

const isImage = ({ type, children }) => type === "inline" && children.length === 1 && children[0].type === "image";

const isList = ({ body }) => body[0]?.type === "bullet_list_open" && body.at(-1).type === "bullet_list_close";

/** Arranges a README as a first page: its opening, its first picture, its first section that is a list, and the rest. */
export async function homeParts(text) {
  const tokens = parse(text);
  const imageAt = tokens.findIndex(isImage);
  if (imageAt === -1) throw new Error("The first page needs a picture in a paragraph of its own in the README");
  const picture = tokens.splice(imageAt - 1, 3);
  const [opening, ...sections] = sectionsOf(tokens, 2);
  const reasons = sections.find(isList);
  if (reasons === undefined) throw new Error("The first page needs a section of the README that is only a list");
  return {
    opening: await render(opening.tokens),
    picture: await render(picture),
    reasons: await render(reasons.tokens),
    rest: await render(sections.filter((section) => section !== reasons).flatMap((section) => section.tokens)),
  };
}
