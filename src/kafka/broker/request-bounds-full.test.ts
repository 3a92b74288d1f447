import { testRequestBounds } from "../../../test/support/requests/request-bounds.ts";

// Enough items that handling them in one turn exceeds the work allowed for a turn. The benchmark goes up to the limits.
testRequestBounds({ itemsMax: 30_000, shapes: ["most"] });
