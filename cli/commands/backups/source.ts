// Where `milena backups` reads restore points: through a cluster, or from the bucket itself.

import { callBackups } from '../../../client/admin/backups.ts'
import { StoreError } from '../../../host/object-store.ts'
import { BackupError, type BackupRequest, type BackupResults, NoSuchPoint } from '../../../protocol/backups.ts'
import type { Context } from '../../context.ts'
import { CommandFailure, ExitCode } from '../../failure.ts'
import { bucketConfig } from '../bucket-config.ts'

export interface SourceOptions {
  readonly bucket?: string | true
}

type Reading = 'list' | 'describe' | 'verify'
export type Source = <Kind extends Reading>(kind: Kind, request: BackupRequest) => Promise<BackupResults[Kind]>

export async function sourceOf(context: Context, { bucket }: SourceOptions): Promise<Source> {
  if (bucket === undefined) return async (kind, request) => callBackups(await context.kafka(), kind, request)
  const [host, config, { openStore }, { SnapshotStore }, { PointBrowser }, { MasterKey }] = await Promise.all([
    context.host(),
    bucketConfig(bucket),
    import('../../../broker/tiering/open-store.ts'),
    import('../../../broker/tiering/points/snapshot-store.ts'),
    import('../../../broker/tiering/operations/point-browser.ts'),
    import('../../../broker/security/encryption/master-key.ts'),
  ])
  let browser: { [Kind in Reading]: (request: BackupRequest) => Promise<BackupResults[Kind]> } | undefined
  return async (kind, request) => {
    try {
      if (browser === undefined) {
        const store = openStore(host, config)
        browser = new PointBrowser(host, store, new SnapshotStore(host, store, new MasterKey(host, config)))
      }
      return await browser[kind](request)
    } catch (error) {
      const isOfFile = error instanceof Error && ['KeyUnavailable', 'DiskError'].includes(error.name)
      throw isOfFile || error instanceof StoreError || error instanceof BackupError
        ? new CommandFailure(error.message, error instanceof NoSuchPoint ? ExitCode.NOT_FOUND : ExitCode.FAILED)
        : error
    }
  }
}
