// What the views of mirrors share.

import type { ListedMirror } from '../../../service/api/milena/mirrors/schemas.ts'
import { NONE } from '../../core/format.ts'
import { path } from '../../core/http.ts'
import { href } from '../../core/location.ts'
import { Badge, Progress } from '../../ui/display.tsx'
import { Notice } from '../../ui/states.tsx'

export const MIRRORS = '/milena/v1/mirrors'
export const POLL = { pollMs: 2000 }
export const mirrorUrl = (name: string): string => MIRRORS + path`/${name}`
export const mirrorHref = (name: string): string => href(path`/mirrors/${name}`)

const MAX_FINDINGS = 20
const LEVEL_TONES = { error: 'danger', warning: 'warning', note: 'info' } as const
const STATE_TONES = {
  mirroring: 'info',
  paused: 'neutral',
  failed: 'danger',
  promoting: 'warning',
  promoted: 'success',
  deleting: 'warning',
} as const

export const stateBadge = ({ state }: Pick<ListedMirror, 'state'>) => (
  <Badge dot tone={STATE_TONES[state]}>
    {state}
  </Badge>
)

export const progressBar = ({ name, progress }: ListedMirror) =>
  progress === null ? (
    NONE
  ) : (
    <Progress label={`Progress of ${name}`} value={progress}>
      {Math.floor(100 * progress)} %
    </Progress>
  )

export const Findings = ({ findings }: Pick<ListedMirror, 'findings'>) => (
  <>
    {findings.slice(0, MAX_FINDINGS).map(({ level, subject, message }) => (
      <Notice key={level + message} tone={LEVEL_TONES[level]} title={subject}>
        {message}
      </Notice>
    ))}
    {findings.length > MAX_FINDINGS && <p>The command line shows {findings.length - MAX_FINDINGS} more.</p>}
  </>
)
