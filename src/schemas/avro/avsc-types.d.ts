/** avsc's types without its RPC, containers and file access. */
declare module "avsc/etc/browser/avsc-types.js" {
  const avsc: { Type: { forSchema(schema: object, options: { registry: object }): unknown } };
  export default avsc;
}
