import type { Bench } from "tinybench";
import { Pace } from "../../src/host/request-pacer.ts";
import { produceRequirement } from "../../src/kafka/broker/handlers/produce.ts";
import { handleAuthorized } from "../../src/kafka/network/authorize-request.ts";
import { allowAll, type Authorizer } from "../../src/kafka/network/authorizer.ts";
import { noResponse, route, type RequestContext } from "../../src/kafka/network/request.ts";
import { byPattern, type Acl } from "../../src/kafka/protocol/acls.ts";
import { produce } from "../../src/kafka/protocol/messages/produce.ts";
import { AclAuthorizer } from "../../src/kafka/security/acl/acl-authorizer.ts";
import { must } from "../../src/lib/assert.ts";

const ACLS = 10_000;
const TOPIC = "team-4.orders";

/** What authorization adds to a produce request. Compare it with decoding that request and appending its batches. */
export function addAuthorization(bench: Bench, encoded: Buffer, apiVersion: number): void {
  const decoded = must(produce.request.decode(encoded, apiVersion), "the request");
  const request = { ...decoded, topicData: decoded.topicData.map((topic) => ({ ...topic, name: TOPIC })) };
  const produceRoute = route(produce, produceRequirement, () => noResponse);
  const authorizer = new AclAuthorizer({ superUsers: [], allowsWithoutAcls: false, denials: { add: () => undefined } });
  const acls = Array.from({ length: ACLS }, (_, index): Acl => ({
    resourceType: "Topic",
    name: `team-${index}.`,
    patternType: index % 2 === 0 ? "Prefixed" : "Literal",
    principal: `User:${index % 100}`,
    host: "*",
    operation: "Write",
    permission: "Allow",
  }));
  authorizer.update({ isComplete: true, stored: byPattern(acls).map((one) => ({ ...one, version: 0 })) });

  const contextOf = (one: Authorizer): RequestContext => ({
    listenerName: "PLAINTEXT",
    clientHost: "10.0.0.1",
    principal: { type: "User", name: "4" },
    authorizer: one,
    clientId: null,
    apiVersion,
    connectionId: "",
    connectionNumber: 0,
    pace: new Pace(),
  });
  const authorize = (context: RequestContext): void => {
    if (handleAuthorized(produceRoute, request, context) !== noResponse) throw new Error("the request was denied");
  };
  const [open, secured] = [contextOf(allowAll), contextOf(authorizer)];
  bench
    .add("authorize a produce request, no authorizer", () => authorize(open))
    .add(`authorize a produce request, ${ACLS} ACLs`, () => authorize(secured))
    .add(`authorize a connection's first produce request, ${ACLS} ACLs`, () => authorize(contextOf(authorizer)));
}
