/**
 * The guide's settings and units, including its mistakes: ZooKeeper's unit is named after Kafka and is
 * ordered after itself.
 */

export const ZOOKEEPER_PROPERTIES = `dataDir=/opt/kafka/zookeeper
dataLogDir=/opt/kafka/log/zookeeper
clientPort=2181
maxClientCnxns=0
admin.enableServer=false
# admin.serverPort=8080
tickTime=2000
initLimit=10
syncLimit=5

server.1=172.31.57.62:2888:3888
server.2=172.31.57.63:2888:3888
server.3=172.31.57.64:2888:3888
`;

export const SERVER_PROPERTIES = `broker.id=1
listeners=PLAINTEXT://172.31.57.62:9092
log.dirs=/opt/kafka/logs

zookeeper.connect=172.31.57.62:2181,172.31.57.63:2181,172.31.57.64:2181
`;

const unit = (server: string, file: string): string => `[Unit]
Description=Apache Kafka server (broker1)
After=network.target  zookeeper.service
[Service]
Type=simple
User=root
Group=root
ExecStart=/opt/kafka/bin/${server}-server-start.sh /opt/kafka/config/${file}.properties
ExecStop=/opt/kafka/bin/${server}-server-stop.sh
Restart=on-failure
[Install]
WantedBy=multi-user.target
`;

export const ZOOKEEPER_UNIT = unit("zookeeper", "zookeeper");
export const KAFKA_UNIT = `/etc/systemd/system/kafka.service\n${unit("kafka", "server")}`;
