import t from 'tap'
import { VoterAccess } from '../../../../../broker/controller/backends/voters/access.ts'
import { withDirectory } from '../../../../../broker/controller/backends/voters/list/edits.ts'
import { firstList } from '../../../../../broker/controller/backends/voters/list/list.ts'

const mayLead = (list, directoryId) =>
  new VoterAccess({ quorum: { list } }, { nodeId: 3, directoryId: () => directoryId }).mayLead

t.test('a machine that has been replaced does not become the controller', async (t) => {
  const first = firstList([1, 2, 3])
  const replaced = withDirectory(withDirectory(first, 3, 'old'), 3, 'new')
  t.equal(mayLead(first, 'old'), true, 'a voter may lead before its directory is listed')
  t.equal(mayLead(replaced, 'new'), true)
  t.equal(mayLead(replaced, 'old'), false)
  t.equal(mayLead(withDirectory(replaced, 3, 'newest'), 'old'), false)
})
