// The keys of the schema registry.

import { boolean, list, long, splitList, string } from '../config-row.ts'
import { parseServiceListener } from './service.ts'

export const registryConfigs = {
  'milena.registry.listeners': list(null, {
    check: (text) => (splitList(text).every(parseServiceListener) ? null : 'Must be http(s)://HOST:PORT'),
    doc: 'Where the schema registry is served, as http://127.0.0.1:8081; see docs/guides/schema-registry.md.',
  }),
  'milena.registry.listeners.optional': boolean(false, {
    internal: true,
    doc: 'Whether a registry listener that cannot be opened is only a warning, as in a start without arguments.',
  }),
  'milena.registry.topic': string('_schemas', {
    check: (text) => (/^(?!__)[\w.-]{1,249}$/.test(text) ? null : 'Must be a topic name that does not begin with __'),
    doc: 'The topic that holds the schemas. It must be the same on all nodes.',
  }),
  'milena.registry.sasl.listener': string(null, {
    doc: "The SASL listener whose users can log in to the registry; by default the first that is not the brokers' own.",
  }),
  'milena.registry.anonymous.enable': boolean(false, {
    doc: 'Whether a registry that has logins also serves requests without one, as User:ANONYMOUS.',
  }),
  'milena.registry.max.bytes': long(256 * 1024 * 1024, {
    min: 1,
    doc: "Limit for all schemas in memory, each with its record's size and 1 KiB. Unset, also an eighth of the heap.",
  }),
}
