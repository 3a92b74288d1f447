// @tier release
import { describe } from "vitest";
import { IS_FULL, shortOrFull } from "../../../test/support/harness/iterations.ts";
import { testRequestBounds } from "../../../test/support/requests/request-bounds.ts";

describe("just over one slice of work, so that every request is interrupted", () => {
  const more = shortOrFull([], ["repeated", "longest", "too long"]);
  testRequestBounds({ itemsMax: 2100, shapes: ["most", "too many", ...more] });
});

// The benchmark goes up to the limits.
describe.runIf(IS_FULL)("more items than one turn may handle", () => {
  testRequestBounds({ itemsMax: 30_000, shapes: ["most"] });
});
