// The errors of the key management API. Clients see the codes as `KMS.0205`.

import { errorTable } from '../../http/failure.ts'
import { KeyError } from '../../keys/keys.ts'

export const KMS_ERROR = {
  unknownKey: 205,
  encryptionContext: 208,
  alias: 1101,
  description: 1103,
  pendingDays: 1401,
  keyInUse: 1403,
  notPendingDeletion: 1501,
  paging: 1601,
  dataKeyLength: 1901,
  plainText: 2101,
  plainTextDigest: 2103,
  cipherText: 2201,
  /** The vendor has none, so this is the code that instances use. */
  notSupported: 400800,
} as const

export const keyErrors = errorTable(KeyError, {
  disabled: [400, 209],
  'too-many-keys': [400, 1105],
  'default-key': [400, 211],
  'cipher-text': [400, KMS_ERROR.cipherText],
  'unknown-key': [400, KMS_ERROR.unknownKey],
  'alias-exists': [400, 1104],
  'pending-deletion': [400, 210],
})
