// The list of a simulated cluster's problems, as an operator gets it from one node.

import { ListProblems, type ProblemKind } from '../../protocol/messages/cluster/list-problems.ts'
import { OperatorReply } from '../../protocol/messages/cluster/operator-call.ts'
import type { SimulatedCluster } from './cluster.ts'
import { sendOnce } from './send-once.ts'

export type Listed = ProblemKind['findings'][number] & { readonly name: string }

/** Resolves to null if the node does not respond. The caller runs the simulation. */
export async function problemsAt(cluster: SimulatedCluster, id: number, clientId?: string): Promise<Listed[] | null> {
  const body = ListProblems.request.encodeBytes({}, 0)
  const request = { brokerProof: null, callName: ListProblems.name, callVersion: 0, body }
  const response = await sendOnce(cluster, id, 'MilenaCall', 0, request, clientId)
  if (response === null) return null
  const { kinds } = ListProblems.result.decode(OperatorReply.decode(response.body, 0).result, 0)
  return kinds.flatMap(({ name, findings }) => findings.map((finding) => ({ name, ...finding })))
}

export const textOf = (problems: readonly Listed[] | null): string =>
  problems
    ?.map(({ name, subjectId, topic, part, detail, cause }) =>
      [name, subjectId, topic, part, detail, cause && `(from ${cause})`].filter(Boolean).join(' '),
    )
    .join('; ') ?? 'no response'
