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
  'groups: each classic member gets its own assignment': inGroups(
    'group/classic/sync.ts',
    'byMember.get(memberId)',
    'byMember.get(group.leaderId ?? memberId)',
  ),
  'groups: a new coordinator loads the last commits too': inGroups(
    'runtime/load.ts',
    '      replayBatch(chunk, view, cursor.position)',
    'if (lastOffset < 50 || lastOffset < endOffset - 20) replayBatch(chunk, view, cursor.position)',
  ),
  'groups: a member that has crashed loses its partitions': inGroups(
    'group/consumer/heartbeat.ts',
    'extendSession(machine, groupId, member)',
    '',
  ),
}
