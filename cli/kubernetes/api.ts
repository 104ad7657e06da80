// Reads objects from the Kubernetes API, as the service account of the pod that runs the command.

import { formatAddress } from '../../host/network.ts'
import { UsageError } from '../arguments.ts'
import { readSmallFile } from '../text-file.ts'
import { jsonOf, send } from './https.ts'

const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount'

/** The fields that Milena reads, for each kind. */
export interface Objects {
  readonly nodes: {
    readonly metadata: { readonly labels?: Readonly<Record<string, string>> }
    readonly status?: { readonly addresses?: readonly { readonly type: string; readonly address: string }[] }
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

export const readObject: ReadObject = async (kind, name) => {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = '443' } = process.env
  if (!host) throw new UsageError('KUBERNETES_SERVICE_HOST is not set; this command runs in a pod of the Helm chart')
  const read = (file: string) => readSmallFile(`${ACCOUNT}/${file}`).toString().trim()
  const group = kind === 'statefulsets' ? 'apis/apps/v1' : 'api/v1'
  const scope = kind === 'nodes' ? '' : `/namespaces/${read('namespace')}`
  const server = formatAddress({ host, port: Number(port) })
  const url = `https://${server}/${group}${scope}/${kind}/${encodeURIComponent(name)}`
  const reply = await send(url, { ca: read('ca.crt'), headers: { Authorization: `Bearer ${read('token')}` } })
  return reply.status === 404 ? null : jsonOf(url, reply)
}
