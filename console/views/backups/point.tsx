// What the list of restore points and the page of one share.

import type { RestorePoint } from '../../../service/api/milena/backups/schemas.ts'
import { Badge } from '../../ui/display.tsx'

export const BACKUPS = '/milena/v1/backups'
export const POINTS = `${BACKUPS}/points`

const PINS: Readonly<Record<string, string>> = {
  manual: 'Taken by hand',
  deletion: 'Last with a deleted topic',
  purge: 'Last before a purge',
}

export const isComplete = (point: RestorePoint): boolean =>
  point.complete_time === point.time && point.omissions === undefined

export function stateBadge(point: RestorePoint) {
  if (point.damage !== undefined)
    return (
      <Badge dot tone="danger">
        Damaged
      </Badge>
    )
  return (
    <Badge dot tone={isComplete(point) ? 'success' : 'warning'}>
      {isComplete(point) ? 'Complete' : 'Partial'}
    </Badge>
  )
}

export const pinBadge = ({ pin }: RestorePoint) => pin && <Badge tone="info">{PINS[pin] ?? pin}</Badge>
