// Completes the configuration file of an etcd member. etcd's image has no shell, so an init container writes the file.

import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { globSync } from 'node:fs'
import { createServer } from 'node:https'
import { tryJson } from '../../protocol/json.ts'
import { UsageError } from '../arguments.ts'
import { readSmallFile } from '../text-file.ts'
import { type EtcdPeers, findMembership, memberName, PEER_PORT, peerUrl } from './etcd-membership.ts'
import { jsonOf, send } from './https.ts'

/** The part of etcd's configuration that is read here. */
interface EtcdSettings {
  readonly 'data-dir': string
  readonly 'peer-transport-security': Readonly<Record<'cert-file' | 'key-file' | 'trusted-ca-file', string>>
}

/** Repeats the attempt until it succeeds. */
type Persist = <Result>(attempt: () => Promise<Result>) => Promise<Result>

/** What a waiting member responds on its peer port. A running etcd treats it like a peer that is down. */
const EMPTY = { status: 503, text: 'this member has an empty volume\n' }

const clientUrl = (host: string): string => `https://${host}:2379`

/** `settingsFile` has, as JSON, what is the same for all members. */
export async function etcdConfig(settingsFile: string, hosts: readonly string[], name: string, persist: Persist) {
  const own = hosts.find((host) => memberName(host) === name)
  if (own === undefined) throw new UsageError(`none of the hosts ${hosts.join(', ')} is named ${name}`)
  const settings = readSettings(settingsFile)
  const config = {
    ...settings,
    name,
    'initial-advertise-peer-urls': peerUrl(own),
    'advertise-client-urls': clientUrl(own),
    // A cluster that is founded anew gets another id, so that it refuses a volume of the old one.
    'initial-cluster-token': randomUUID(),
  }
  if (globSync('member/wal/*.wal', { cwd: settings['data-dir'] }).length > 0) {
    // etcd takes the members from its log. Should the log be gone after all, this state keeps it from founding.
    return { ...config, 'initial-cluster-state': 'existing', 'initial-cluster': `${name}=${peerUrl(own)}` }
  }
  const files = settings['peer-transport-security']
  const [cert, key, ca] = [files['cert-file'], files['key-file'], files['trusted-ca-file']].map(readSmallFile)
  const tls = { cert, key, ca }
  const server = createServer({ ...tls, requestCert: true }, (_request, response) => {
    response.writeHead(EMPTY.status, { Connection: 'close' }).end(EMPTY.text)
  })
  await once(server.listen(PEER_PORT), 'listening')
  try {
    return { ...config, ...(await persist(() => findMembership(peersOver(tls), hosts, own))) }
  } finally {
    server.close().closeAllConnections()
  }
}

function readSettings(file: string): EtcdSettings {
  const settings = tryJson(readSmallFile(file).toString())
  if (settings?.['data-dir'] && settings['peer-transport-security']?.['cert-file']) return settings
  throw new UsageError(`${file}: expected a configuration of etcd in JSON, with data-dir and peer-transport-security`)
}

function peersOver(tls: Record<'cert' | 'key' | 'ca', Buffer | undefined>): EtcdPeers {
  return {
    async look(host) {
      const url = `${peerUrl(host)}/members`
      const reply = await send(url, tls)
      return reply.status === EMPTY.status && reply.text === EMPTY.text ? 'empty' : jsonOf(url, reply)
    },
    async call(host, verb, body) {
      const url = `${clientUrl(host)}/v3/cluster/member/${verb}`
      return jsonOf(url, await send(url, tls, body))
    },
  }
}
