// Puts each symptom under its cause, by one rule: a problem follows from another that breaks a resource which it needs.
// The table says what each condition breaks and needs (resources.ts). A chain of such steps ends at the cause:
//
//   group_stalled ── reads of orders ──▶ offline_partitions ── broker 3 ──▶ broker_down
//
// The node that collects the list applies its own table, so the rule also covers the findings of earlier releases.

import type { TimeBudget } from '../../host/scheduling/coroutines.ts'
import type { Condition, Problem, Topology } from './condition.ts'

/** A problem's first need that is broken decides, and then the order of `problems`. */
export async function withCauses(
  problems: readonly Problem[],
  table: ReadonlyMap<string, Condition>,
  topology: Topology,
  budget: TimeBudget,
): Promise<Problem[]> {
  const resourcesOf = (problem: Problem, role: 'breaks' | 'needs') =>
    table.get(problem.name)?.[role]?.flatMap((resources) => resources(problem, topology)) ?? []
  const breakers = new Map<string, Problem[]>()
  await budget.forEach(problems, (problem) => {
    for (const resource of resourcesOf(problem, 'breaks'))
      breakers.getOrInsertComputed(resource, () => []).push(problem)
  })

  const parents = new Map<Problem, Problem>()
  const rootOf = (problem: Problem): Problem => (parents.has(problem) ? rootOf(parents.get(problem)!) : problem)
  await budget.forEach(problems, (problem) => {
    const candidates = resourcesOf(problem, 'needs').flatMap((resource) => breakers.get(resource) ?? [])
    // Comparing the names also keeps a chain from becoming a cycle.
    const parent = candidates.find((one) => one.name !== problem.name && rootOf(one).name !== problem.name)
    if (parent !== undefined) parents.set(problem, parent)
  })

  const critical = problems.filter(({ severity }) => severity === 'critical')
  const criticalCauses = new Set(critical.map((problem) => rootOf(problem).name))
  return problems.map((problem) => ({
    ...problem,
    severity: criticalCauses.has(problem.name) ? 'critical' : problem.severity,
    cause: parents.has(problem) ? rootOf(problem).name : '',
  }))
}
