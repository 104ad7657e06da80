// The writers whose records old metadata would cost.

import type { SeededRandom } from '../../../../host/simulated/random.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { ClientSetting } from '../../lasting-client.ts'
import type { Requester } from '../../routing-client.ts'
import { type Topic, Writer } from '../topics.ts'

const AGE_MS = 8 * 86_400_000

/** Its records are old and share a key, so that any retention or compaction deletes them. */
export class AgedWriter extends Writer {
  protected override onConnected(client: Requester): void {
    this.write(client, { timestamp: this.host.clock.now() - AGE_MS })
  }

  protected override nextRecord() {
    return { ...super.nextRecord(), key: Buffer.from('same') }
  }
}

/** Each batch is the first of a new idempotent producer. A log that knows its id takes it for a duplicate. */
export class NewProducers extends Writer {
  readonly #mayUse: (producerId: bigint) => boolean

  constructor(setting: ClientSetting, topic: Topic, random: SeededRandom, mayUse: (producerId: bigint) => boolean) {
    super(setting, topic, random)
    this.#mayUse = mayUse
  }

  protected override onConnected(client: Requester): void {
    if (this.isStopped) return
    const request = { transactionalId: null, transactionTimeoutMs: 60_000, producerId: -1n, producerEpoch: -1 }
    this.ask(client, 'InitProducerId', 4, request, (response) => {
      if (response?.errorCode !== ErrorCode.NONE || !this.#mayUse(response.producerId)) return this.reconnect(client)
      const { producerId, producerEpoch } = response
      this.write(client, { producerId, producerEpoch, baseSequence: 0, records: [this.nextRecord()] })
    })
  }
}
