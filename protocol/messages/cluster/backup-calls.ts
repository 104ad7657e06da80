// The calls inside MilenaCall with which an operator works with restore points. They carry the JSON of
// protocol/backups.ts.

import { bool, bytes, float64, int32, string } from '../../schema.ts'
import { call } from './operator-call.ts'

const REQUEST = {
  point: string({ nullable: true }),
  topic: string({ nullable: true }),
  manifest: int32(),
  offset: float64(),
}
const backupCall = (name: string) => call(name, REQUEST, { json: bytes() })

export const BACKUP_CALLS = {
  status: backupCall('DescribeBackups'),
  list: backupCall('ListRestorePoints'),
  describe: backupCall('DescribeRestorePoint'),
  saved: backupCall('DescribeSavedRecords'),
  verify: backupCall('VerifyRestorePoint'),
  take: backupCall('TakeRestorePoint'),
  startOver: backupCall('StartBackupOver'),
  pending: backupCall('DescribeRestore'),
  confirm: backupCall('ConfirmRestore'),
  progress: backupCall('DescribeRestoreProgress'),
}

export const RestoreTopic = call(
  'RestoreTopic',
  { topic: string(), name: string(), point: string({ nullable: true }), acceptsGaps: bool(), validateOnly: bool() },
  { json: bytes() },
)

export const RestoreQueue = call(
  'RestoreQueue',
  {
    queue: string(),
    project: string({ nullable: true }),
    name: string({ nullable: true }),
    point: string({ nullable: true }),
    acceptsGaps: bool(),
    validateOnly: bool(),
  },
  { json: bytes() },
)
