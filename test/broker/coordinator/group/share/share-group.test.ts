import t from 'tap'
import { ShareGroup } from '../../../../../broker/coordinator/group/share/share-group.ts'

await t.test('a group with members needs a new assignment while an initialized partition is in none', async (t) => {
  const group = new ShareGroup('g')
  group.state = { ...group.state, initialized: new Map([['topic', { partitions: new Set([0, 1]) }]]) }
  t.equal(group.hasUnassigned, false, 'it has no members')
  group.members.set('m', {})
  group.targetAssignment.set('m', new Map([['topic', new Set([0])]]))
  t.equal(group.hasUnassigned, true)
  group.targetAssignment.set('m', new Map([['topic', new Set([0, 1])]]))
  t.equal(group.hasUnassigned, false)
})
