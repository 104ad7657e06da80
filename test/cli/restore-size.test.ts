import t from 'tap'
import { reviewRestoreSize } from '../../cli/doctor/review/backups.ts'

const disk = (brokerId, totalBytes) => ({ brokerId, totalBytes })

t.test('the doctor says how many nodes a restore needs if one is too small', async (t) => {
  const disks = [disk(1, 50), disk(1, 50), disk(2, 500)]
  t.same(reviewRestoreSize(90, disks), [])
  t.match(reviewRestoreSize(200, disks), [{ cause: 'backup-large', remedy: /restore\.nodes=3 / }])
  t.same(reviewRestoreSize(200, [disk(1, null)]), [])
})
