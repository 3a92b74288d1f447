/** Where a schema registry keeps its state, unless it is told otherwise. */
export const SCHEMAS_TOPIC = "_schemas";
