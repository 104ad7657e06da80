// The object store that the broker's properties name.

import { CredentialChain } from '../../client/aws/credentials.ts'
import { parseS3Host } from '../../client/aws/s3-hosts.ts'
import { S3Store } from '../../client/aws/s3-store.ts'
import { readConfigFile } from '../../host/config-file.ts'
import type { Host } from '../../host/host.ts'
import { type ObjectStore, StoreError } from '../../host/object-store.ts'
import { trustingOnly } from '../../host/tls.ts'
import type { BrokerConfig } from '../config/broker-config.ts'

export const INSTANCES_PREFIX = 'v1/instances/'
const MAX_CA_FILE_SIZE = 1024 * 1024

/** Sends no request. `signal` ends those in flight. Throws DiskError if milena.remote.ca.file cannot be read. */
export function openStore(host: Host, config: BrokerConfig, signal?: AbortSignal): ObjectStore {
  const [whole, instanceId] = [namedStore(host, config, signal), config.get('milena.remote.instance')]
  const store = instanceId === null ? whole : storeOfInstance(whole, instanceId)
  if (!config.get('milena.remote.read.only')) return store
  const refuse = () => Promise.reject(new StoreError('failed', 'milena.remote.read.only forbids changes to the bucket'))
  return { put: refuse, delete: refuse, get: (...range) => store.get(...range), list: (...page) => store.list(...page) }
}

export function storeOfInstance(store: ObjectStore, id: string): ObjectStore {
  const base = `${INSTANCES_PREFIX}${id}/`
  return {
    put: (key, parts) => store.put(base + key, parts),
    get: (key, position, size) => store.get(base + key, position, size),
    delete: (key) => store.delete(base + key),
    async list(prefix, after) {
      const { objects, isLast } = await store.list(base + prefix, after && base + after)
      return { objects: objects.map(({ key, size }) => ({ key: key.slice(base.length), size })), isLast }
    },
  }
}

function namedStore(host: Host, config: BrokerConfig, signal?: AbortSignal): ObjectStore {
  if (host.bucket !== undefined) return host.bucket
  const url = new URL(config.get('milena.remote.url')!)
  const names = url.pathname.split('/').filter(Boolean).map(decodeURIComponent)
  if (url.protocol === 'file:') {
    const root = /^[a-z]:$/i.test(names[0] ?? '') ? names.join('/') : `/${names.join('/')}`
    return whenOpen(host.openDirectoryStore!(root))
  }
  const named = parseS3Host(url.hostname)
  if (named.bucket !== '') {
    names.unshift(named.bucket)
    url.hostname = url.hostname.slice(named.bucket.length + 1)
  }
  const [bucket = '', ...prefix] = names
  const { AWS_REGION, AWS_DEFAULT_REGION } = host.environment ?? {}
  const region = config.get('milena.remote.region') ?? named.region ?? (AWS_REGION || AWS_DEFAULT_REGION || 'us-east-1')
  const addressing = config.get('milena.remote.addressing')
  const isVirtual = addressing === 'auto' ? named.isVirtual && !bucket.includes('.') : addressing === 'host'
  const [accessKey, secretKey] = [config.get('milena.remote.access.key'), config.get('milena.remote.secret.key')]
  // Temporary keys expire by the store's time.
  const clock = { now: () => store.now(), monotonic: () => host.clock.monotonic() }
  const chain = new CredentialChain({ ...host, clock }, config.get('milena.remote.credential.sources'), region)
  const caFile = config.get('milena.remote.ca.file')
  const store: S3Store = new S3Store(host, {
    bucketUrl: isVirtual ? `${url.protocol}//${bucket}.${url.host}/` : `${url.origin}/${encodeURIComponent(bucket)}/`,
    prefix: prefix.map((name) => `${name}/`).join(''),
    region,
    credentials: async () => (accessKey === null || secretKey === null ? await chain.get() : { accessKey, secretKey }),
    tls: caFile === null || url.protocol === 'http:' ? undefined : trusting(host, caFile),
    encryption: config.get('milena.remote.sse'),
    kmsKey: config.get('milena.remote.sse.kms.key'),
    signal,
  })
  return store
}

function whenOpen(store: Promise<ObjectStore>): ObjectStore {
  return {
    put: async (key, parts) => (await store).put(key, parts),
    get: async (key, position, size) => (await store).get(key, position, size),
    list: async (prefix, after) => (await store).list(prefix, after),
    delete: async (key) => (await store).delete(key),
  }
}

const trusting = (host: Host, caFile: string) => trustingOnly(readConfigFile(host, caFile, MAX_CA_FILE_SIZE).toString())
