const recordOf = (name: string, fields: Readonly<Record<string, unknown>>): object => ({
  type: "record",
  name,
  fields: Object.entries(fields).map(([field, type]) => ({ name: field, type })),
});

export const ORDER_SCHEMA: string = JSON.stringify(
  recordOf("Order", {
    id: "long",
    trace: "string",
    status: "string",
    user: recordOf("User", { name: "string", email: "string" }),
    amount: "double",
    time: "long",
    items: { type: "array", items: recordOf("Item", { sku: "string", quantity: "int" }) },
    note: "string",
  }),
);

export const HEADERS = { source: "web", tenant: "上海" } as const;
