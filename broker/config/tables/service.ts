// The keys of the REST service.

import { boolean, int, list, long, password, splitList, string } from '../config-row.ts'

const LISTENER = /^(https?):\/\/(\[[0-9a-fA-F:.]+\]|[\w.-]*):(\d{1,5})\/?$/

/** `name` is the host as it stands in the URL; empty for all interfaces. */
export function parseServiceListener(url: string): { scheme: string; name: string; port: number } | null {
  const [, scheme, name = '', port] = LISTENER.exec(url) ?? []
  return scheme === undefined || Number(port) > 65_535 ? null : { scheme, name, port: Number(port) }
}

export const serviceConfigs = {
  'milena.service.listeners': list(null, {
    check: (text) => (splitList(text).every(parseServiceListener) ? null : 'Must be http(s)://HOST:PORT'),
    doc: 'Where the REST API is served, as http://127.0.0.1:9292 or https://:9292; see docs/reference/rest.md.',
  }),
  'milena.service.listeners.optional': boolean(false, {
    internal: true,
    doc: 'Whether a REST listener that cannot be opened is only a warning, as in a start without arguments.',
  }),
  'milena.service.private': boolean(false, {
    internal: true,
    doc: 'Whether the broker serves only the application that embeds it, so that it does not warn of missing ACLs.',
  }),
  'milena.service.url': string(null, {
    check: (text) => (/^https?:\/\/[^\s@?#]+$/.test(text) && URL.canParse(text) ? null : 'Must be an http(s) URL'),
    doc: "The REST API's URL behind a proxy, for the service catalog; by default the one that the caller used.",
  }),
  'milena.service.metrics.period.ms': int(60_000, {
    min: 100,
    max: 60_000,
    internal: true,
    doc: 'The time between the samples of Cloud Eye, so that tests need not wait for minutes.',
  }),
  'milena.service.region': string('eu-de', {
    nonEmpty: true,
    doc: 'The region in the service catalog, which OpenStack clients must name.',
  }),
  'milena.service.max.connections': int(10_000, {
    min: 1,
    doc: 'Limit for the connections of each REST listener, from which the shares of users and projects are derived.',
  }),
  'milena.service.max.request.rate.per.user': int(0, {
    min: 0,
    doc: 'REST requests per second that a node accepts from each user who is no administrator; 0 for no limit.',
  }),
  'milena.service.max.request.rate.per.project': int(0, {
    min: 0,
    doc: 'REST requests per second that a node accepts from each project, apart from administrators; 0 for no limit.',
  }),
  'milena.service.max.changes.per.hour': int(3600, {
    min: 0,
    doc: 'Audited REST calls per hour that a node accepts from each project, except administrators; 0 for no limit.',
  }),
  'milena.service.admin.password': password(null, {
    check: (text) => (text.length >= 8 && text.length <= 256 ? null : 'Must be 8 to 256 characters'),
    doc: 'Password with which the REST user admin is created or reset; if not set it is random, and written to a file.',
  }),
  'milena.service.admin.reset': string(null, {
    check: (text) => (/^[\w.:-]{1,64}$/.test(text) ? null : 'Must be 1 to 64 letters, digits or _ - . :'),
    doc: 'Resets the password and the role of the REST user admin at the start, once for each value, such as a date.',
  }),
  'milena.service.admin.reset.keys': boolean(false, {
    doc: 'Whether that reset also deletes the access keys of admin, as it should if somebody has taken the user over.',
  }),
  'milena.service.token.lifetime.ms': long(86_400_000, {
    min: 60_000,
    max: 2_592_000_000,
    doc: 'How long a token of the REST API is valid.',
  }),
  'milena.service.registry.url': string(null, {
    check: (text) => (/^https?:\/\/[^\s@?#,]+$/.test(text) && URL.canParse(text) ? null : 'Must be one http(s) URL'),
    doc: "An external schema registry by which the console decodes and encodes messages, instead of the cluster's own.",
  }),
  'milena.service.registry.user': string(null, {
    nonEmpty: true,
    doc: 'User name for the external schema registry, which needs only to read.',
  }),
  'milena.service.registry.password': password(null, { doc: 'Password for the external schema registry.' }),
  'milena.service.registry.token': password(null, {
    doc: 'Bearer token for the external schema registry, instead of a user and a password.',
  }),
  'milena.service.registry.ca.file': string(null, {
    nonEmpty: true,
    doc: 'PEM file of the authorities that are trusted for the external schema registry, instead of the usual ones.',
  }),
  'milena.service.password.cost': int(15, {
    min: 1,
    max: 20,
    internal: true,
    doc: "The binary logarithm of scrypt's N for new password hashes.",
  }),
}
