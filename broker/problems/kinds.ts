// A list of problems as it is sent and shown: grouped by name, so that each condition's texts occur once.

import type { ProblemKind } from '../../protocol/messages/cluster/list-problems.ts'
import { type Problem, problemOf, SUBJECT_TYPES } from './condition.ts'

export function kindsOf(problems: readonly Problem[]): ProblemKind[] {
  return Array.from(Map.groupBy(problems, ({ name }) => name).values(), (same) => {
    const { name, condition } = same[0]!
    const severity = same.some((one) => one.severity === 'critical') ? 'critical' : 'warning'
    const { title, meaning, remedy, manual = '', unit = '' } = condition
    const { isSeenByAll = false, hasPlainDetail = false, isUnchecked = false } = condition
    const findings = same.map(({ subject, topic, part, count, detail, sinceMs, cause, observers }) => {
      const { type: subjectType, id: subjectId } = subject
      return { subjectType, subjectId, topic, part, count, detail, sinceMs, cause, observers: [...observers] }
    })
    return { name, severity, title, meaning, remedy, manual, unit, isSeenByAll, hasPlainDetail, isUnchecked, findings }
  })
}

/** A later release may have other types of subjects. Their rights are unknown here, so they lose their names. */
export function* problemsIn(kinds: readonly ProblemKind[]): Generator<Problem> {
  for (const { name, findings, ...texts } of kinds) {
    const condition = { ...texts, severity: texts.severity === 'critical' ? 'critical' : 'warning' } as const
    for (const { subjectType, subjectId, sinceMs, ...finding } of findings) {
      const type = SUBJECT_TYPES.find((known) => known === subjectType)
      const subject = { type: type ?? 'cluster', id: type === undefined ? '' : subjectId }
      yield problemOf(condition, { ...finding, name, subject }, sinceMs)
    }
  }
}
