// Milena's keys for a cluster whose metadata is kept in etcd.

import { list, long, password, string } from '../config-row.ts'

export const etcdConfigs = {
  'milena.etcd.endpoints': list('', {
    doc: "Client URLs of etcd's members, as http://HOST:PORT or https://HOST:PORT. If set, the metadata is kept there.",
  }),
  'milena.cluster.name': string('default', {
    check: (text) => (/^[\w.-]{1,100}$/.test(text) ? null : 'Must be 1 to 100 letters, digits or _ - .'),
    doc: 'Name under which the cluster keeps its keys in etcd, so that clusters can share one etcd.',
  }),
  'milena.etcd.user': string(null, { doc: 'User name for an etcd that has authentication enabled.' }),
  'milena.etcd.password': password(null, { doc: 'Password of milena.etcd.user.' }),
  'milena.etcd.restore.offset': long(null, {
    min: 1,
    doc: "If etcd has lost metadata and this node's copy ends at this offset, the start writes the copy to etcd.",
  }),
}
