// The promises of consumer groups through rebalances and changes of coordinator. The checks are in groups/.

function inGroups(file: string, original: string, broken: string) {
  const faults = ['outage', 'blackout', 'partition']
  return { file: `broker/coordinator/${file}`, original, broken, workloads: ['groups'], faults }
}

export const GROUP_MUTATIONS = {
  'groups: a classic member of an earlier generation cannot commit': inGroups(
    'group/classic/classic-group.ts',
    'if (generationId !== this.generationId) return ErrorCode.ILLEGAL_GENERATION',
    '',
  ),
  'groups: a member with an earlier epoch commits only what it has kept': inGroups(
    'group/consumer/consumer-group.ts',
    'since === undefined || generationId < since',
    'false',
  ),
  'groups: a partition gets a new owner only after its revocation': inGroups(
    'group/consumer/reconcile.ts',
    'const free = missing.filter(isFree)',
    'const free = missing',
  ),
  'groups: a new coordinator continues the generations': inGroups(
    'group/classic/classic-group.ts',
    'this.generationId = value.generation',
    'this.generationId = Math.max(0, value.generation - 1)',
  ),
  "groups: a member's commit is acknowledged only when it is replicated": inGroups(
    'runtime/replica-partition.ts',
    'this.#partition.whenCommitted(',
    'this.#partition.whenWritten(',
  ),
  'groups: a member that has crashed loses its partitions': inGroups(
    'group/consumer/heartbeat.ts',
    'extendSession(machine, groupId, member)',
    '',
  ),
}
