export const DEFAULT_DIRECTORY = "./odradek-data";
export const DEFAULT_NODES = 3;

/** What a supervisor needs to know about a node. */
export interface NodePaths {
  readonly id: number;
  readonly serverProperties: string;
  readonly zookeeperProperties: string;
  /** The output of its process. */
  readonly logFile: string;
}

export function nodeDirectory(directory: string, id: number): string {
  return `${directory}/node-${id}`;
}

export function nodePaths(clusterDirectory: string, id: number): NodePaths {
  const directory = nodeDirectory(clusterDirectory, id);
  return {
    id,
    serverProperties: `${directory}/config/server.properties`,
    zookeeperProperties: `${directory}/config/zookeeper.properties`,
    logFile: `${directory}/node.log`,
  };
}
