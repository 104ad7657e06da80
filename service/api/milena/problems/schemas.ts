// The response of the routes that list problems.

import { type Static, Type } from 'typebox'
import { Subject as OverviewSubject } from '../overview/schemas.ts'

const Subject = Type.Object({
  ...OverviewSubject.properties,
  type: Type.String({
    description: 'cluster, broker, voter, quorum, bucket, mirror, instance, topic, group or queue; more may follow',
  }),
})
export type Subject = Static<typeof Subject>

const Finding = Type.Object({
  subject: Subject,
  topic: Type.String({ description: 'Where a group or a mirror has the problem; may be empty' }),
  part: Type.String({ description: 'Such as a directory, a listener or a job; may be empty' }),
  count: Type.Number({ description: 'In the unit of the problem, if it has one' }),
  detail: Type.String({ description: 'The reason or the error; empty if there is none that the caller may see' }),
  since: Type.Integer({ description: 'In epoch milliseconds. A broker that restarts counts from then.' }),
  cause: Type.String({ description: 'The name of the listed problem from which this follows; empty for a cause' }),
  observers: Type.Array(Type.Integer(), {
    description: 'The brokers that see this, if others might not; may be empty',
  }),
})
export type Finding = Static<typeof Finding>

const Problem = Type.Object({
  name: Type.String({ description: 'Stable, such as offline_partitions; later releases add names' }),
  severity: Type.String({ description: 'critical or warning; a cause is critical if one of its consequences is' }),
  title: Type.String(),
  meaning: Type.String(),
  remedy: Type.String({ description: 'Commands and properties are in backticks' }),
  manual: Type.String({ description: 'The page below docs/ that says more; may be empty' }),
  unit: Type.String({ description: 'What the findings count, in the singular; may be empty' }),
  unchecked: Type.Boolean({ description: 'true: something could not be checked, so other problems may be missing' }),
  findings: Type.Array(Finding, { description: 'At most 1,000, the largest count first' }),
})
export type Problem = Static<typeof Problem>

export const ProblemList = Type.Object({
  cluster_shown: Type.Boolean({ description: 'false: the list covers only topics, groups and queues' }),
  problems: Type.Array(Problem, { description: 'The critical ones first, and within a severity the causes' }),
})
export type ProblemList = Static<typeof ProblemList>
