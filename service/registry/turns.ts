// Long work of the registry, such as a load or the comparison with many versions, pauses for the node's other work.

import type { Host } from '../../host/host.ts'

export const nextTurn = (host: Pick<Host, 'offload'>): Promise<void> =>
  host.offload(
    (pause) => pause(),
    () => {},
  )
