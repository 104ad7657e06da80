// An instance's status, and how full one of its limits is.

import { Badge, Progress, type Tone } from '../../ui/display.tsx'
import type { InstanceProps } from './instance.ts'

const TONES: Readonly<Record<string, Tone>> = { RUNNING: 'success', ERROR: 'danger', CREATEFAILED: 'danger' }

export function StatusBadge({ instance: { status } }: InstanceProps) {
  return (
    <Badge dot tone={TONES[status] ?? 'info'}>
      {status === 'CREATEFAILED' ? 'Creation failed' : status[0] + status.slice(1).toLowerCase()}
    </Badge>
  )
}

export function Fill({ label, share, children }: { label: string; share: number; children: string }) {
  return (
    <Progress
      label={label}
      value={Math.min(1, share)}
      tone={share >= 0.95 ? 'danger' : share >= 0.8 ? 'warning' : 'info'}
    >
      {children}
    </Progress>
  )
}
