import type { Quorum } from "../../../admin/health/quorum.ts";
import type { NegotiatedConnection } from "../../../kafka/client/connection/api-negotiation.ts";
import { ErrorCode, errorName } from "../../../kafka/protocol/error-codes.ts";
import {
  addRaftVoter,
  removeRaftVoter,
  unregisterBroker,
  unregisterController,
  updateFeatures,
} from "../../../kafka/protocol/messages/kraft-admin.ts";
import { decodeJson } from "../../../kafka/znodes/json.ts";
import { ignoreOperational, isOperational, toError } from "../../../lib/error.ts";
import type { QuorumAction } from "../plan/steps.ts";
import { withEnsemble } from "../security/znodes.ts";
import type { Reach } from "../survey/reach.ts";
import { CONTROLLER_LISTENER, controllerId, withMembers } from "./settings.ts";
import { METADATA_FEATURE, viewControllers, withController } from "./controllers.ts";
import { levelOf } from "./versions.ts";

/** What a deploy asks of the controllers. Each action looks at the present state first, so it can be repeated. */

const REQUEST_MS_MAX = 15_000;
const MIGRATION_ZNODE = "/migration";

/** Whether controllers have copied all metadata from ZooKeeper. False if ZooKeeper does not respond. */
export function isCopied(reach: Reach): Promise<boolean> {
  return withEnsemble({ ...reach, spec: withMembers(reach.spec) }, async (client) => {
    const node = await client.getData(MIGRATION_ZNODE).catch(ignoreOperational);
    return node?.ok === true && decodeJson(MIGRATION_ZNODE, node.value.data).int("kraft_metadata_offset") > 0;
  });
}

/** Makes one attempt. Returns why the action is not done, or undefined if it is. */
export async function attemptAction(
  reach: Reach,
  action: QuorumAction,
  known: readonly string[],
): Promise<string | undefined> {
  try {
    if (action.name === "await-copy")
      return (await isCopied(reach)) ? undefined : "the controllers have not copied the metadata from ZooKeeper yet";
    const views = [...(await viewControllers(reach, known))];
    const [address, { quorum, metadataLevel = 0 } = {}] = views.find(([, view]) => view.quorum !== undefined) ?? [];
    if (address === undefined || quorum === undefined) return "the controllers have no leader";
    if (action.name === "raise-version" && metadataLevel >= levelOf(action.version)) return undefined;
    return await withController(reach, address, (leader) => askLeader(reach, leader, quorum, action));
  } catch (error) {
    if (isOperational(error)) return toError(error).message;
    throw error;
  }
}

async function askLeader(
  { spec }: Reach,
  leader: NegotiatedConnection,
  { voters, observers }: Quorum,
  action: Exclude<QuorumAction, { name: "await-copy" }>,
): Promise<string | undefined> {
  const options = { timeoutMs: 2 * REQUEST_MS_MAX };
  const timeoutMs = REQUEST_MS_MAX;
  switch (action.name) {
    case "add-voter": {
      const voterId = controllerId(action.node.id);
      if (voters.some(({ id, isInSync }) => id === voterId && isInSync)) return undefined;
      const observer = observers.find(({ id, isInSync }) => id === voterId && isInSync);
      if (observer === undefined) return `controller ${voterId} has not caught up with the leader`;
      const listeners = [{ name: CONTROLLER_LISTENER, host: action.node.address, port: spec.ports.controller }];
      const request = {
        clusterId: clusterIdOf(spec),
        timeoutMs,
        voterId,
        voterDirectoryId: observer.directoryId,
        listeners,
      };
      return refusal((await leader.send(addRaftVoter, () => request, options)).response);
    }
    case "remove-voter": {
      const voter = voters.find(({ id }) => id === controllerId(action.id));
      if (voter === undefined) return undefined;
      const request = { clusterId: clusterIdOf(spec), voterId: voter.id, voterDirectoryId: voter.directoryId };
      return refusal((await leader.send(removeRaftVoter, () => request, options)).response);
    }
    case "unregister": {
      const { response } = await leader.send(unregisterBroker, () => ({ brokerId: action.id }), options);
      return response.errorCode === ErrorCode.BROKER_ID_NOT_REGISTERED ? undefined : refusal(response);
    }
    case "unregister-controller": {
      if (!leader.served.has(unregisterController.key)) return undefined;
      const { response } = await leader.send(
        unregisterController,
        () => ({ controllerId: controllerId(action.id) }),
        options,
      );
      // It may be unknown, or metadata.version may be too low for this.
      const isPassing =
        response.errorCode === ErrorCode.NOT_CONTROLLER || response.errorCode === ErrorCode.REQUEST_TIMED_OUT;
      return isPassing ? refusal(response) : undefined;
    }
    case "raise-version": {
      const featureUpdates = [{ feature: METADATA_FEATURE, maxVersionLevel: levelOf(action.version) }];
      const { response } = await leader.send(updateFeatures, () => ({ timeoutMs, featureUpdates }), options);
      return [response, ...response.results].map(refusal).find(Boolean);
    }
  }
}

function clusterIdOf({ kraft }: Reach["spec"]): string | null {
  return kraft?.format?.clusterId ?? null;
}

function refusal({ errorCode, errorMessage }: { errorCode: number; errorMessage: string | null }): string | undefined {
  if (errorCode === ErrorCode.NONE) return undefined;
  return `the leading controller answers ${errorName(errorCode)}${errorMessage ? `: ${errorMessage}` : ""}`;
}
