// The attributes for server-side encryption. Both of AWS's kinds stand for Milena's encryption of the queue's topic,
// and neither is shown unless that topic is encrypted.

import { type Queue, topicOf } from '../../queues/definition.ts'
import type { QueueChange } from '../../queues/manage-queues.ts'
import { settingsOf } from '../../queues/settings.ts'
import { SqsFailure } from './errors.ts'
import type { SqsCall } from './operation.ts'

/** The key that the service manages. With any other, its owner would expect that disabling it locks the messages. */
const MANAGED_KEY = /^(arn:[\w-]+:kms:[\w.-]*:\w+:)?alias\/aws\/sqs$/
const REUSE_SECONDS = { min: 60, default: 300, max: 86_400 }

const stored = (queue: Queue, name: string) => settingsOf(queue).attributes[name] || undefined
const isEncrypted = (queue: Queue, { context }: SqsCall) => context.services.encryption.isEncrypted(topicOf(queue))
const keyOf = (queue: Queue, call: SqsCall) => (isEncrypted(queue, call) ? stored(queue, 'KmsMasterKeyId') : undefined)

export const encryptionAttributes = {
  SqsManagedSseEnabled: {
    // A topic stays encrypted for good, but Terraform waits until it reads back the `false` that it has set.
    show: (queue: Queue, call: SqsCall) =>
      isEncrypted(queue, call) && stored(queue, 'SqsManagedSseEnabled') !== 'false',
    parse(text: string): QueueChange | null {
      if (/^false$/i.test(text)) return { attributes: { SqsManagedSseEnabled: 'false' } }
      const attributes = { SqsManagedSseEnabled: 'true', KmsMasterKeyId: '' }
      return /^true$/i.test(text) ? { isEncrypted: true, attributes } : null
    },
    fitsEveryQueue: /^false$/i,
  },
  KmsMasterKeyId: {
    show: keyOf,
    parse(KmsMasterKeyId: string): QueueChange {
      if (KmsMasterKeyId === '') return { attributes: { KmsMasterKeyId } }
      const attributes = { SqsManagedSseEnabled: 'false', KmsMasterKeyId }
      if (MANAGED_KEY.test(KmsMasterKeyId)) return { isEncrypted: true, attributes }
      throw new SqsFailure(
        'UnsupportedOperation',
        "Queues are encrypted only with the broker's keys. Set KmsMasterKeyId to alias/aws/sqs, or set " +
          'SqsManagedSseEnabled to true instead.',
      )
    },
  },
  KmsDataKeyReusePeriodSeconds: {
    show: (queue: Queue, call: SqsCall) =>
      stored(queue, 'KmsDataKeyReusePeriodSeconds') ?? (keyOf(queue, call) && REUSE_SECONDS.default),
    parse(text: string): QueueChange | null {
      const isInRange = /^\d{1,5}$/.test(text) && +text >= REUSE_SECONDS.min && +text <= REUSE_SECONDS.max
      return isInRange || text === '' ? { attributes: { KmsDataKeyReusePeriodSeconds: text } } : null
    },
    fitsEveryQueue: /^\d*$/,
  },
}

/** For attributes that ask for encryption, before they are stored. */
export function checkCanEncrypt({ context }: SqsCall, given: Readonly<Record<string, string>>): void {
  if (given['KmsMasterKeyId'] && given['SqsManagedSseEnabled']?.toLowerCase() === 'true') {
    throw new SqsFailure(
      'InvalidAttributeName',
      'You can use one type of server-side encryption (SSE) at one time. You can either enable KMS SSE or SQS SSE.',
    )
  }
  if (context.services.encryption.isAvailable) return
  throw new SqsFailure(
    'UnsupportedOperation',
    'Encryption needs a master key: set milena.encryption.key.file or milena.encryption.transit.url on every node. ' +
      'For a queue without encryption, set SqsManagedSseEnabled to false and leave out KmsMasterKeyId.',
  )
}
