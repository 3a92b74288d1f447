import type { Command } from "commander";

/** Each is shown in the help of the command that it runs, and of that command's parent. */
export const EXAMPLES: readonly string[] = [
  "up",
  "up --nodes 1 --topic orders:3 --detach",
  "up --secure --dir secure-data",
  "logs --follow 2",
  "fault kill 2",
  "fault reset",
  "profile create dev --bootstrap kafka1:9092 --use",
  "profile create prod --bootstrap kafka1:9093 --tls --user alice",
  "profile create prod --file cluster.yaml",
  "profile create cloud --command-config client.properties",
  "profile use prod",
  "profile use none",
  "topics list --profile prod",
  "topics create orders -p 3 -r 3",
  "topics describe --under-replicated --bootstrap kafka1:9092",
  "topics describe orders --writes --keys",
  "topics trim orders --before 7d --dry-run",
  "topics trim orders --partition 0 --before-offset 1500",
  "topics alter orders --set retention.ms=3600000",
  "produce orders --key-separator : < orders.txt",
  "produce orders --partition 2 --key alice --header source:web",
  "produce orders-copy --json < orders.jsonl",
  "consume orders --last 10",
  "consume orders --since 1h --until 10m --filter value.status=failed",
  "consume orders --to-end --json --raw > orders.jsonl",
  "consume orders --from-beginning --max 10",
  "consume orders --group billing --print offset,key,value",
  "consume jobs --share-group workers --max 1",
  "groups describe billing",
  "groups config workers --set errors.deadletterqueue.topic.name=dlq.jobs",
  "groups retry workers --execute",
  "groups reset billing --topic orders --to-earliest --execute",
  "transactions find-hanging",
  "schemas register orders-value order.avsc",
  "schemas delete orders-value 2",
  "schemas delete orders-value --permanent",
  "schemas compatibility orders-value --set FULL",
  "schemas compatibility --global --set BACKWARD_TRANSITIVE",
  "init --hosts 10.0.0.1,10.0.0.2,10.0.0.3 --ssh-user ubuntu",
  "init --adopt --hosts kafka1,kafka2,kafka3",
  "deploy --plan",
  "deploy --file cluster.yaml --yes",
  "restart 2",
  "status --bootstrap kafka1:9092",
  "status --file cluster.yaml",
  "doctor --server-config /opt/kafka/config/server.properties",
  "console --bootstrap kafka1:9092 --zookeeper kafka1:2181",
  "verify orders",
  "zk ls /brokers/ids",
  "rebalance --execute --throttle 20M",
  "rebalance --drain 4 --execute",
  "backup /mnt/backups/kafka --file cluster.yaml",
  "restore /mnt/backups/kafka --bootstrap new1:9092 --zookeeper new1:2181",
  "standby follow /var/lib/standby --from a.yaml --file b.yaml",
  "standby status /var/lib/standby --file b.yaml",
  "standby take-over /var/lib/standby --file b.yaml",
  "standby rescue /var/lib/standby --file b.yaml",
  "recover --file cluster.yaml --lost 3 --plan",
  "retention confirm --file cluster.yaml --plan",
  "users create alice",
  "acls add --principal alice --producer --topic orders",
  "quotas set --user alice producer_byte_rate=1048576",
];

export function addExamples(parent: Command, path = ""): void {
  for (const command of parent.commands) {
    const prefix = `${path}${command.name()} `;
    command.addHelpText("after", () => {
      const lines = EXAMPLES.filter((line) => `${line} `.startsWith(prefix)).map((line) => `  odradek ${line}`);
      return lines.length === 0 ? "" : ["\nExamples:", ...lines].join("\n");
    });
    addExamples(command, prefix);
  }
}
