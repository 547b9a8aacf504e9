# shellcheck shell=bash
cat >/tmp/server.properties <<END
process.roles=broker,controller
node.id=$INDEX
controller.quorum.voters=0@kafka-0.kafka:9093,1@kafka-1.kafka:9093,2@kafka-2.kafka:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://$HOSTNAME.kafka:9092
controller.listener.names=CONTROLLER
log.dirs=/data/log
default.replication.factor=3
min.insync.replicas=2
log.cleaner.enable=false
END
java=(java -Xmx256m -XX:TieredStopAtLevel=1 -cp '/opt/kafka/*')
"${java[@]}" kafka.tools.StorageTool format --ignore-formatted --cluster-id AAAAAAAAAAAAAAAAAAAAAg --config /tmp/server.properties
exec "${java[@]}" kafka.Kafka /tmp/server.properties
