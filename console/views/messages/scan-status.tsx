// How far a scan has come, and the buttons that stop and continue it.

import type { Message } from '../../../service/api/milena/messages/schemas.ts'
import { formatCount, formatNumber } from '../../core/format.ts'
import { Button } from '../../ui/button.tsx'
import { Badge, Progress } from '../../ui/display.tsx'
import { Row } from '../../ui/layout.tsx'
import { MAX_ROWS, type Scanner } from './scanner.ts'

/** Above the rows, so that a search with many matches can be stopped without scrolling. */
export function ScanStatus({ scanner, isSearch }: { scanner: Scanner<Message>; isSearch: boolean }) {
  const { rows, activity, scanned, remaining, hasMore, hasDroppedRows, skipped } = scanner.state.value
  const total = scanned + remaining
  const isScanning = activity === 'scanning'
  const notes = [
    isScanning && total === 0 ? 'Loading' : formatCount(rows.length, 'message'),
    isSearch && total > 0 && `searched ${formatNumber(scanned)} of ${formatNumber(total)} offsets`,
    !isSearch && hasMore && remaining > 0 && `up to ${formatNumber(remaining)} more`,
    hasDroppedRows && `the page keeps ${MAX_ROWS} rows`,
    skipped > 0 && `${formatNumber(skipped)} arrived too fast to be shown`,
  ]
  // Browsing is usually over before the controls could be used, so they appear only if it takes several steps.
  const hasControls = activity !== 'live' && hasMore && (isSearch || (isScanning ? total > 0 : rows.length === 0))
  return (
    <Row>
      {activity === 'live' && (
        <Badge tone="success" dot>
          Live
        </Badge>
      )}
      {hasControls && (
        <>
          <Button small onClick={() => (isScanning ? scanner.stop() : scanner.more())}>
            {isScanning ? 'Stop' : 'Continue'}
          </Button>
          <Progress label="Progress of the search" value={isScanning && total === 0 ? undefined : scanned / total} />
        </>
      )}
      <span class="muted">{notes.filter((note) => note !== false).join(' · ')}</span>
    </Row>
  )
}

export const MoreButton = ({ scanner }: { scanner: Scanner<Message> }) => (
  <Button small busy={scanner.state.value.activity === 'scanning'} onClick={() => scanner.more()}>
    Load more
  </Button>
)
