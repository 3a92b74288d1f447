import { testRequestBounds } from "../../../test/support/requests/request-bounds.ts";

// Just over one slice of work, so that every request is interrupted. request-bounds-full.test.ts sends many slices.
testRequestBounds({ itemsMax: 2100, shapes: ["most", "repeated", "longest", "too many", "too long"] });
