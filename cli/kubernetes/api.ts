// Reads and patches objects of the Kubernetes API, as the service account of the pod that runs the command.

import { formatAddress } from '../../host/network.ts'
import { UsageError } from '../arguments.ts'
import { readSmallFile } from '../text-file.ts'
import { jsonOf, send } from './https.ts'

const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount'

/** The fields that Milena reads, for each kind. */
export interface Objects {
  readonly configmaps: { readonly data?: Readonly<Record<string, string>> }
  readonly nodes: {
    readonly metadata: { readonly labels?: Readonly<Record<string, string>> }
    readonly status?: { readonly addresses?: readonly { readonly type: string; readonly address: string }[] }
  }
  readonly secrets: {
    readonly metadata: { readonly resourceVersion: string }
    /** In base64. */
    readonly data?: Readonly<Record<string, string>>
  }
  readonly services: {
    readonly spec: {
      readonly type: string
      readonly ports: readonly { readonly port: number; readonly nodePort?: number }[]
    }
    readonly status?: {
      readonly loadBalancer?: { readonly ingress?: readonly { readonly hostname?: string; readonly ip?: string }[] }
    }
  }
  readonly statefulsets: { readonly spec: { readonly replicas: number } }
}

/** Resolves to null if there is no such object. Rejects with CommandFailure. */
export type ReadObject = <Kind extends keyof Objects>(kind: Kind, name: string) => Promise<Objects[Kind] | null>

/** Applies a JSON merge patch. Rejects with CommandFailure. */
export type PatchObject = (kind: keyof Objects, name: string, patch: object) => Promise<void>

export const readObject: ReadObject = async (kind, name) => {
  const { url, ca, headers } = requestFor(kind, name)
  const reply = await send(url, { ca, headers })
  return reply.status === 404 ? null : jsonOf(url, reply)
}

export const patchObject: PatchObject = async (kind, name, patch) => {
  const { url, ca, headers } = requestFor(kind, name)
  const options = { method: 'PATCH', ca, headers: { ...headers, 'Content-Type': 'application/merge-patch+json' } }
  jsonOf(url, await send(url, options, patch))
}

function requestFor(kind: keyof Objects, name: string) {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = '443' } = process.env
  if (!host) throw new UsageError('KUBERNETES_SERVICE_HOST is not set; this command runs in a pod of the Helm chart')
  const read = (file: string) => readSmallFile(`${ACCOUNT}/${file}`).toString().trim()
  const group = kind === 'statefulsets' ? 'apis/apps/v1' : 'api/v1'
  const scope = kind === 'nodes' ? '' : `/namespaces/${read('namespace')}`
  const server = formatAddress({ host, port: Number(port) })
  const url = `https://${server}/${group}${scope}/${kind}/${encodeURIComponent(name)}`
  return { url, ca: read('ca.crt'), headers: { Authorization: `Bearer ${read('token')}` } }
}
