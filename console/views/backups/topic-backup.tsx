// Before a topic is deleted, says whether the newest backup has it. Only an administrator may read the backups.

import type { BackupState, PointDetails, RestorePoint } from '../../../service/api/milena/backups/schemas.ts'
import { api } from '../../core/api.ts'
import { useResource } from '../../core/resource.ts'
import { Time } from '../../ui/display.tsx'
import { BACKUPS, POINTS } from './point.tsx'

async function newestPoint(signal: AbortSignal): Promise<PointDetails | null> {
  const { has_bucket: hasBucket } = await api<BackupState>('GET', BACKUPS, { signal })
  const newest = hasBucket && (await api<{ points: RestorePoint[] }>('GET', POINTS, { signal })).points.at(-1)
  return newest ? api<PointDetails>('GET', `${POINTS}/${newest.id}`, { signal }) : null
}

export function TopicBackup({ name }: { name: string }) {
  const { data: point, error } = useResource(newestPoint, [])
  if (point === undefined) return error ? <p>It is unknown whether a backup has these messages.</p> : null
  if (point === null) return <p>No backup has these messages, because the cluster has no restore point.</p>
  if (!point.topics.some((topic) => topic.name === name && topic.offset_count > 0)) {
    return <p>The newest backup, restore point {point.id}, has none of these messages.</p>
  }
  return (
    <p>
      Restore point {point.id} has the messages up to <Time value={point.time} />
      {point.damage !== undefined && `, but ${point.damage}`}.
    </p>
  )
}
