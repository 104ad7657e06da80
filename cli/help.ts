// What `milena --help` prints. Commander prints the help of each client command.

import { commandGroups } from './commands/table.ts'

const groupTexts = Object.entries(commandGroups).map(([heading, rows]) =>
  [`${heading}:`, ...rows.map(({ name, summary }) => `  ${name.padEnd(23)}${summary}`)].join('\n'),
)

export const helpText = `Milena is a message broker compatible with Apache Kafka's protocol and data format.

Usage:
  milena serve [options] [FILE] [key=value ...]      Run a broker
  milena cluster [options] [FILE] [key=value ...]    Run several brokers on this machine
  milena COMMAND [VERB] [options]                    Do one of the tasks below
  milena [COMMAND] --help
  milena --version

${groupTexts.join('\n\n')}

Options of these commands, before or after the verb:
  --bootstrap HOST:PORT  Kafka address of the cluster. Default: 127.0.0.1:9092
  --profile NAME         Takes addresses and credentials from a profile.
  --json                 Prints JSON instead of tables.

For example:
  milena topics create greetings --partitions 3
  echo hello | milena produce greetings
  milena consume greetings --from beginning --until end

milena serve runs a broker:
  --listen HOST:PORT     Address to listen on. Port 0 picks a free port. Default: 127.0.0.1:9092
  --service HOST:PORT    Address of the REST API, or its https:// URL. Default: 127.0.0.1:9292
  --registry HOST:PORT   Address of the schema registry, or its https:// URL. Default: 127.0.0.1:8081
                         Neither has a default with --listen, --cores, a file, KAFKA_*, or a role.
  --data DIR             Data directory. Default: ./data
  --cores N              Runs one broker on each of N cores, or of all with auto. Default: 1
  --config FILE          A Kafka server.properties file. Same as FILE.
  --override key=value   Sets a Kafka broker property. Same as key=value.
  --check                Checks the settings as a start would, and exits. Safe beside a running node.

milena cluster without a verb starts brokers on this machine, on consecutive ports from that of --listen.
--service and --registry always have the defaults above, and take consecutive ports too:
  --nodes N              Number of brokers. Default: 3, or as many as the directory has
  --data DIR             Holds a directory for each broker. Default: ./cluster-data
  --metadata KIND        voters, or controller (one, in node 1). Default: voters, if etcd is installed

Environment:
  KAFKA_*, KAFKA_CFG_*   Broker properties, as in Kafka's container images:
                         KAFKA_NUM_PARTITIONS=3 sets num.partitions.
  CLUSTER_ID             Cluster id for a new data directory. Default: random

Arguments override the file, and the file overrides the environment.
Press Ctrl-C to shut down cleanly. Press it again to exit at once.
`
