/** The id comes from the client, so it is quoted. */
export function clientText({
  clientId,
  clientHost,
}: {
  readonly clientId: string;
  readonly clientHost: string;
}): string {
  return `${clientId === "" ? "a client" : JSON.stringify(clientId)} at ${clientHost}`;
}
