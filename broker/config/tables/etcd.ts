// How an etcd that the node does not run is reached. A node sets these for the brokers of its dedicated instances, and
// `milena cluster move-from-etcd` reads them from a node's old file. No other node may have them (../etcd.ts).

import { list, long, password, string } from '../config-row.ts'

const internal = (doc: string) => ({ internal: true, doc }) as const
const asKafka = (name: string) => internal(`For https endpoints of etcd; as ssl.${name}.`)

export const etcdConfigs = {
  'milena.etcd.endpoints': list('', internal("Client URLs of etcd's members, or the sockets that lead to the voters.")),
  'milena.cluster.name': string('default', {
    check: (text) => (/^[\w.-]{1,100}$/.test(text) ? null : 'Must be 1 to 100 letters, digits or _ - .'),
    ...internal('Name under which the cluster keeps its keys in etcd.'),
  }),
  'milena.etcd.user': string(null, internal('User name for an etcd that has authentication enabled.')),
  'milena.etcd.password': password(null, internal('Password of milena.etcd.user.')),
  'milena.etcd.ssl.cipher.suites': list('', asKafka('cipher.suites')),
  'milena.etcd.ssl.enabled.protocols': list('TLSv1.2,TLSv1.3', asKafka('enabled.protocols')),
  'milena.etcd.ssl.endpoint.identification.algorithm': string('https', asKafka('endpoint.identification.algorithm')),
  'milena.etcd.ssl.key.password': password(null, asKafka('key.password')),
  'milena.etcd.ssl.keystore.certificate.chain': password(null, asKafka('keystore.certificate.chain')),
  'milena.etcd.ssl.keystore.key': password(null, asKafka('keystore.key')),
  'milena.etcd.ssl.keystore.location': string(null, asKafka('keystore.location')),
  'milena.etcd.ssl.keystore.password': password(null, asKafka('keystore.password')),
  'milena.etcd.ssl.keystore.type': string('JKS', asKafka('keystore.type')),
  'milena.etcd.ssl.truststore.certificates': password(null, asKafka('truststore.certificates')),
  'milena.etcd.ssl.truststore.location': string(null, asKafka('truststore.location')),
  'milena.etcd.ssl.truststore.password': password(null, asKafka('truststore.password')),
  'milena.etcd.ssl.truststore.type': string('JKS', asKafka('truststore.type')),
  'milena.etcd.restore.offset': long(null, {
    min: 1,
    ...internal("If etcd has lost metadata and this node's copy ends at this offset, the start recovers the metadata."),
  }),
}
