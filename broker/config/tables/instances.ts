// The keys of dedicated instances: those of the nodes that run them, and those that confine an instance's broker.

import { boolean, int, long, password, string } from '../config-row.ts'

const MAX_PORT = 65_535

export function parsePortRange(text: string): { first: number; last: number } | null {
  const [first = 0, last = 0] = /^\d{1,5}-\d{1,5}$/.test(text) ? text.split('-').map(Number) : []
  return first >= 1 && first < last && last <= MAX_PORT ? { first, last } : null
}

export const instanceConfigs = {
  'milena.instances.dir': string(null, {
    check: (text) => (/^[^,]+$/.test(text) ? null : 'Must be one directory, without a comma'),
    doc: "Directory for instances' data and logs; by default the first log directory's name with -instances appended.",
  }),
  'milena.instances.ports': string('9400-9799', {
    check: (text) => (parsePortRange(text) === null ? 'Must be FIRST-LAST, such as 9400-9799' : null),
    doc: 'Ports for instances, the same on every node. Each broker of an instance takes two.',
  }),
  'milena.instances.max.per.project': int(10, { min: 0, max: 500, doc: 'Instances that one project may have.' }),
  'milena.instances.max.per.node': int(20, { min: 0, max: 500, doc: 'Brokers of instances that one node may run.' }),
  'milena.instances.max.cpu.percent': int(null, {
    min: 10,
    doc: "Upper bound for the CPU time of an instance's broker, in percent of one core, whatever its product allows.",
  }),
  'milena.instances.max.memory.bytes': long(null, {
    min: 402_653_184,
    doc: "Upper bound for the resident memory of an instance's broker, whatever its product allows.",
  }),
  'milena.instances.backup.enable': boolean(true, {
    doc: 'Whether milena.backup.enable also saves the dedicated instances. That needs a master key.',
  }),
  'milena.instances.wrapper': string(null, {
    doc: "Command for instances' brokers, split at spaces. It may use {instance}, {cpu.percent} and {memory.bytes}.",
  }),
  'milena.instances.ssl.keystore.location': string(null, {
    nonEmpty: true,
    doc: "Key store for instances' clients; by default a certificate from the service's own authority.",
  }),
  'milena.instances.ssl.keystore.password': password(null, { doc: 'Password of that key store.' }),
  'milena.instances.ssl.authority.location': string(null, {
    nonEmpty: true,
    doc: 'PEM file of the authority behind that key store, which projects can download; by default a public one.',
  }),
  'milena.instances.gigabyte.size': long(1_073_741_824, {
    min: 1_048_576,
    internal: true,
    doc: 'Bytes in each gigabyte of storage that is ordered, so that tests can fill an instance.',
  }),

  'milena.limit.bytes.per.second': long(null, {
    min: 1024,
    dynamic: 'cluster',
    doc: 'Limit for what all clients together produce to this broker, and separately for what they fetch.',
  }),
  'milena.limit.cpu.percent': int(null, {
    min: 10,
    dynamic: 'cluster',
    doc: 'Percent of one core beyond which requests wait, except on the inter-broker listener.',
  }),
  'milena.limit.heap.bytes': long(null, {
    min: 1,
    internal: true,
    doc: 'Size of the heap from which a broker with milena.limit.storage.bytes stores nothing more for clients.',
  }),
  'milena.limit.metadata.bytes': long(null, {
    min: 1024,
    dynamic: 'cluster',
    doc: 'Limit for the encoded size of all ACLs, users, quotas, tokens and configs. The default follows the heap.',
  }),
  'milena.limit.partitions': int(null, {
    min: 0,
    dynamic: 'cluster',
    doc: "Limit for the cluster's partitions, without those of internal topics. The default follows the heap.",
  }),
  'milena.limit.storage.bytes': long(null, {
    min: 65_536,
    dynamic: 'cluster',
    doc: "Limit for the size of all this broker's partitions.",
  }),
  'milena.limit.storage.policy': string('reject', {
    values: ['reject', 'delete'],
    dynamic: 'cluster',
    doc: 'Whether producers are refused at the storage limit, or the oldest segments are deleted from 95 % of it.',
  }),
  'milena.operator.listener': string(null, {
    nonEmpty: true,
    internal: true,
    doc: 'The SASL listener whose logins act as the brokers themselves. With an authorizer, all others are tenants.',
  }),
  'milena.remote.instance': string(null, {
    check: (text) => (/^[0-9a-f-]{32,36}$/.test(text) ? null : "Must be an instance's id"),
    internal: true,
    doc: "The instance to whose part of the cluster's bucket this broker is confined.",
  }),
  'milena.encryption.key': password(null, {
    internal: true,
    doc: "The text of milena.encryption.key.file, for a broker that gets its properties from its node's process.",
  }),
}
